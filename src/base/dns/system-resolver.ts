/** Connects a `LookupQueue` to real helper processes. A process has slots for two queues. */
import type { ChildProcess } from 'node:child_process';
import { messageOf } from '../errors.ts';
import { SystemClock } from '../system-clock.ts';
import type { Log } from '../telemetry.ts';
import { type Answer, type Helper, LOOKUPS_PER_HELPER, LookupQueue, type Resolve } from './lookup-queue.ts';
import { isReserved } from './reserved-names.ts';
import { replaceLookup, resolveHere } from './system-lookup.ts';

let helperLog: Log | undefined;

/** Separate from `queueLookups`, which runs before a node has its log. */
export function logHelperFailures(log: Log): void {
  helperLog = log;
}

/** Queues all later lookups of this thread. */
export function queueLookups(): Resolve {
  const { resolve } = new LookupQueue({
    clock: new SystemClock({ unref: true }),
    resolveHere,
    startHelper,
    isReserved,
  });
  replaceLookup(resolve);
  return resolve;
}

function startHelper(gone: () => void): Helper {
  const pending = new Map<number, (answer: Answer) => void>();
  let lastId = 0;
  let child: ChildProcess | undefined;
  const onEnded = (cause: unknown): void => {
    if (!child?.killed)
      helperLog?.warn('a DNS helper process failed, so lookups may be delayed', { cause: messageOf(cause) });
    gone();
  };
  try {
    child = forkHelper()
      .on('error', onEnded)
      .on('exit', (code, signal) => onEnded(signal ?? `exit code ${code}`));
    child.unref();
  } catch (error) {
    // For example, out of memory.
    setImmediate(onEnded, error);
  }
  child?.on('message', (message) => {
    const [id, answer] = message as [number, Answer];
    const answered = pending.get(id);
    pending.delete(id);
    if (pending.size === 0) child.channel?.unref();
    answered?.(answer);
  });
  return {
    resolve(query, answered) {
      if (!child?.connected) return;
      lastId += 1;
      pending.set(lastId, answered);
      child.channel?.ref();
      // A failed send means that the helper has died, which `exit` reports.
      child.send([lastId, query], () => {});
    },
    stop: () => void child?.kill('SIGKILL'),
  };
}

/** Other variables may hold credentials, and jobs can read the environment of a helper that runs as their user. */
const RESOLVER_VARIABLE = /^(?:RES_OPTIONS$|LOCALDOMAIN$|HOSTALIASES$|RESOLV_|NSS_|SYSTEMD_NSS_|LD_)/;

function forkHelper(): ChildProcess {
  const passed = Object.entries(process.env).filter(([name]) => RESOLVER_VARIABLE.test(name));
  return process.getBuiltinModule('node:child_process').fork(new URL('./resolver.worker.js', import.meta.url), {
    cwd: '/',
    execArgv: ['--max-semi-space-size=1'],
    // libuv gives lookups half of its threads.
    env: { ...Object.fromEntries(passed), UV_THREADPOOL_SIZE: String(2 * LOOKUPS_PER_HELPER) },
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
}
