/** Start-up of a node with `job-user`: it either runs jobs as that user, apart from its secrets, or does not start. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { CodedError } from '../base/errors.ts';
import { capabilities, type JobUsers, runAs, setJobUsers, type UserInfo } from '../base/process/system-job-users.ts';
import { lookUpUser } from '../executors/hosts/system-environment.ts';
import { STARTER_PROGRAM } from '../executors/shell/system-starter-launcher.ts';
import { type NodeSettings, SETTINGS } from './settings/table.ts';

/** Bit numbers, from capabilities(7). */
const REQUIRED = { CAP_KILL: 5n, CAP_SETGID: 6n, CAP_SETUID: 7n };
/** The settings whose value is the path of something that jobs must not read. */
const PRIVATE_SETTING = /^data-dir$|(key|token|password|secret)-file$|-tls-key$|-creds$/;
const EXPOSED_SCRIPT =
  'for path; do if [ -r "$path" ] || [ -w "$path" ] || [ -x "$path" ]; then echo "$path"; fi; done';
const CHECK_TIMEOUT_MS = 60_000;

/** Throws `settings` if jobs cannot be isolated as configured. */
export async function prepareJobUsers(settings: NodeSettings, warn: (message: string) => void): Promise<void> {
  const jobUser = settings.jobUser === '' ? undefined : await lookUpUser(settings.jobUser);
  if (typeof jobUser === 'string') throw refusal(`${jobUser}: create it, for example with useradd --system`);
  if (jobUser === undefined || jobUser.uid === process.getuid?.()) {
    if (settings.suUsers.length > 0)
      throw new CodedError('settings', "su-users requires job-user, with another user than the node's own");
    if (process.getuid?.() !== 0 && has(capabilities('CapAmb'), REQUIRED.CAP_SETUID))
      warn(
        'jobs inherit CAP_SETUID from this node and can become root: set job-user to a separate user, or remove the capability',
      );
    return;
  }
  if (isTrusted(jobUser)) throw refusal(`${settings.jobUser} has the user ID 0: choose another user`);
  checkAbility();
  const suUsers: UserInfo[] = [];
  for (const name of settings.suUsers) {
    const user = await lookUpUser(name);
    // A deleted account must not keep the node from restarting.
    if (typeof user === 'string') warn(`su-users: ${user}; jobs cannot use it until it exists and the node restarts`);
    else suUsers.push(user);
  }
  const users: JobUsers = { jobUser, suUsers, starter: STARTER_PROGRAM };
  const { failure } = await runAs(users, jobUser, ['true'], {
    directory: resolve(settings.jobDir),
    timeoutMs: CHECK_TIMEOUT_MS,
  });
  if (failure !== '')
    throw refusal(`${failure}. Jobs start in job-dir, which ${settings.jobUser} must be able to enter`);
  for (const user of [jobUser, ...suUsers]) if (!isTrusted(user)) await checkPrivacy(settings, users, user);
  setJobUsers(users);
}

/** Whether jobs can read the cluster key or the admin token, although the operator has not chosen so. */
export function exposesKeys({ jobUser, clusterKeyFile, apiTokenFile }: Omit<NodeSettings, 'http'>): boolean {
  return jobUser === '' && clusterKeyFile + apiTokenFile !== '';
}

function checkAbility(): void {
  if (process.platform !== 'linux') throw refusal('this works only on Linux');
  const held = capabilities(process.getuid?.() === 0 ? 'CapPrm' : 'CapAmb');
  const missing = Object.entries(REQUIRED).flatMap(([name, bit]) => (has(held, bit) ? [] : [name]));
  if (missing.length > 0)
    throw refusal(
      `this node cannot switch users without ${missing.join(', ')}. Under systemd, set AmbientCapabilities=CAP_SETUID CAP_SETGID CAP_KILL; for containers, see docs/job-isolation.md`,
    );
  if (!existsSync(STARTER_PROGRAM))
    throw refusal(`${STARTER_PROGRAM} is missing: install Carillon from a package, or build it with a C compiler`);
}

async function checkPrivacy(settings: NodeSettings, users: JobUsers, user: UserInfo): Promise<void> {
  const paths = Object.entries(SETTINGS).flatMap(([name, { key }]) => {
    const path: unknown = settings[key];
    return PRIVATE_SETTING.test(name) && typeof path === 'string' && path !== '' ? [resolve(path)] : [];
  });
  const words = ['/bin/sh', '-c', EXPOSED_SCRIPT, 'sh', ...paths];
  const { output, failure } = await runAs(users, user, words, { timeoutMs: CHECK_TIMEOUT_MS });
  if (failure !== '') throw refusal(failure);
  const exposed = output.trim().replaceAll('\n', ', ');
  if (exposed !== '')
    throw refusal(`jobs of the user ${user.environment.USER} could access ${exposed}: restrict access with chmod go=`);
}

/** Such a user can read everything that the node can. */
function isTrusted({ uid }: UserInfo): boolean {
  return uid === 0 || uid === process.getuid?.();
}

function has(mask: bigint, bit: bigint): boolean {
  return ((mask >> bit) & 1n) === 1n;
}

function refusal(text: string): CodedError {
  return new CodedError('settings', `job-user: ${text}`);
}
