/** Entry point of the shell host, the child process that starts and supervises shell jobs for the node. */

import { allowSwitching, type JobUsers, setJobUsers } from '../../base/process/system-job-users.ts';
import type { Launcher } from '../hosts/host-protocol.ts';
import { NodeLease } from '../hosts/node-lease.ts';
import { environmentForChildren } from '../hosts/system-environment.ts';
import { openHost } from '../hosts/system-host-channel.ts';
import { OutputBudget } from '../hosts/system-output-budget.ts';
import { HostDetachment } from './system-host-detachment.ts';
import { InterpreterLauncher } from './system-interpreter-launcher.ts';
import { ShellHost } from './system-shell-host.ts';
import { SpawnLauncher } from './system-spawn-launcher.ts';
import { StarterLauncher } from './system-starter-launcher.ts';
import { UserLauncher } from './system-user-launcher.ts';

const [niceness, launcherName, folder = '', aloneMs, directory = '', minFreeBytes, usersJson = 'null'] =
  process.argv.slice(2);
const users = JSON.parse(usersJson) as JobUsers | null;
setJobUsers(users);
if (users !== null) allowSwitching();
const ownEnvironment = environmentForChildren(process.env, true);
// Each launcher handles the commands it can and passes the rest to the one it wraps.
let launcher: Launcher = new SpawnLauncher();
if (launcherName === 'starter') launcher = StarterLauncher.create(launcher, ownEnvironment);
launcher = new InterpreterLauncher(launcher);
if (users !== null) launcher = new UserLauncher(launcher, users);
const budget = new OutputBudget({ directory, minFreeBytes: Number(minFreeBytes) });
const lease = new NodeLease();
openHost(
  Number(niceness),
  (send) => new ShellHost({ launcher, budget, lease, send }),
  (host) => (folder === '' ? null : new HostDetachment(host, { folder, lease, aloneMs: Number(aloneMs) })),
);
