/** Creates a node's executors, which each run one kind of job (shell, HTTP, function, container and so on). */

import { randomUUID } from 'node:crypto';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { jobUsers } from '../base/process/system-job-users.ts';
import { isInstalled } from '../base/process/system-packages.ts';
import type { Log } from '../base/telemetry.ts';
import { createClientExecutor } from '../executors/clients/client-executor.ts';
import { RemoteWorkExecutor, removeByClient } from '../executors/clients/common/remote-work-executor.ts';
import { BOOT_VARIABLE, OWNER_VARIABLE } from '../executors/clients/container/container-labels.ts';
import { containerRemoval, findEngine } from '../executors/clients/container/system-container-engine.ts';
import type { Executor } from '../executors/executor.ts';
import { FunctionExecutor } from '../executors/functions/function-executor.ts';
import { environmentForUser } from '../executors/hosts/system-environment.ts';
import { setNiceness } from '../executors/hosts/system-host-channel.ts';
import { HttpExecutor } from '../executors/http/http-executor.ts';
import { isProgramInstalled, type Program, readPrograms } from '../executors/programs/system-programs.ts';
import { ShellExecutor } from '../executors/shell/shell-executor.ts';
import type { ExecutorKind } from '../jobs/executor-kinds/executor-kind.ts';
import { EXECUTORS, kindOf } from '../jobs/executor-kinds/executor-kinds.ts';
import type { NodeSettings } from './settings/table.ts';

export interface NodeExecutors {
  readonly executors: ReadonlyMap<string, Executor>;
  readonly executorsHere: () => readonly string[];
  /** The options that each custom executor accepts. */
  readonly programs: ReadonlyMap<string, ExecutorKind>;
}

type ExecutorSettings = Pick<
  NodeSettings,
  | 'cluster'
  | 'nodeName'
  | 'inheritEnv'
  | 'functionsDir'
  | 'executorsDir'
  | 'jobDir'
  | 'jobNice'
  | 'dataDir'
  | 'surviveRestarts'
  | 'restartMs'
  | 'minFreeMib'
  | 'proxy'
  | 'proxyBypass'
>;

/** Higher priority than any job, so that heartbeats and timers never wait for a CPU behind user work. */
const NODE_NICENESS = -10;
const CACHE_MS = 5_000;

export function createExecutors(
  settings: ExecutorSettings,
  version: string,
  log: Log,
  directory: string,
): NodeExecutors {
  setNiceness(NODE_NICENESS);
  const user = jobUsers()?.jobUser;
  const passed = user === undefined ? process.env : environmentForUser(process.env, settings.inheritEnv, user);
  const common = { environment: passed, inheritEnvironment: settings.inheritEnv, niceness: settings.jobNice, log };
  const { dataDir, surviveRestarts, restartMs } = settings;
  const programs = readPrograms(settings.executorsDir, log);
  const shell = new ShellExecutor({
    ...common,
    programs,
    ...(settings.jobDir === '' ? {} : { jobDirectory: resolve(settings.jobDir) }),
    hostsFolder: dataDir === '' ? '' : resolve(dataDir, 'hosts'),
    outlivedMs: surviveRestarts ? restartMs : 0,
    outputDirectory: join(directory, 'kept'),
    minFreeBytes: settings.minFreeMib * 2 ** 20,
  });
  const own = new Map<string, Executor>([
    ['shell', shell],
    ['http', new HttpExecutor({ userAgent: `carillon/${version}` })],
    ['function', new FunctionExecutor({ directory: settings.functionsDir, ...common })],
  ]);
  const owner = {
    [OWNER_VARIABLE]: `${settings.cluster}/${settings.nodeName} ${resolve(directory)}`,
    [BOOT_VARIABLE]: randomUUID(),
  };
  const environment = { ...passed, ...owner };
  const proxy = { CARILLON_PROXY: settings.proxy, CARILLON_PROXY_BYPASS: settings.proxyBypass };
  const clients = createClientExecutor({ ...common, environment: { ...environment, ...proxy } });
  const containers = new RemoteWorkExecutor({ clients, ...containerRemoval(environment) });
  own.set('container', containers).set('docker', containers);
  own.set('kubernetes', new RemoteWorkExecutor({ clients, remove: removeByClient(clients), livesElsewhere: true }));
  const executors = new Map<string, Executor>([
    ...Object.keys(EXECUTORS)
      // Nodes have no `worker` executor: those jobs run in external worker processes.
      .filter((name) => name !== 'worker')
      .map((name) => [name, own.get(name) ?? clients] as const),
    ...[...programs.keys()].map((name) => [name, shell] as const),
  ]);
  return {
    executors,
    executorsHere: cached(() => [...executors.keys()].filter((name) => canWork(name, programs.get(name), settings))),
    programs: new Map([...programs].map(([name, { kind }]) => [name, kind])),
  };
}

function canWork(name: string, program: Program | undefined, { functionsDir }: ExecutorSettings): boolean {
  if (program !== undefined) return isProgramInstalled(program);
  if (name === 'function') return functionsDir !== '';
  const { needs = [], sameAs = name } = kindOf(name) ?? {};
  if (sameAs === 'container') return findEngine(process.env) !== undefined;
  // Client libraries may also be installed with this package.
  return needs.every((name) => isInstalled(name, fileURLToPath(import.meta.url)));
}

/** Caches a result for `CACHE_MS`, because every heartbeat may request it. */
function cached<Found>(compute: () => Found): () => Found {
  let known: { readonly found: Found; readonly atMs: number } | null = null;
  return () => {
    const atMs = performance.now();
    if (known === null || atMs - known.atMs > CACHE_MS) known = { found: compute(), atMs };
    return known.found;
  };
}
