/** Fills a queue, times one Python worker that drains it, and checks that each task ran once. */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { runProgram } from '../../test/clients/programs.ts';
import { projectRoot } from '../../test/helpers/project-root.ts';
import { ChildGroup, childEnvironment } from '../child-group.ts';
import { type SystemUnderTest, waitFor, watchCosts } from '../harness.ts';
import type { Measures } from '../rounds.ts';

export interface Side {
  readonly server: SystemUnderTest;
  readonly producer: string;
  /** Sizes the backlog, so that both systems are timed for similar periods. */
  readonly tasksPerSecond: number;
  storedResults(): Promise<number>;
}

const WARM_UP_SHARE = 0.2;
const DRAIN_MS_MAX = 300_000;
const RESPONSE_MS_MAX = 30_000;
const POLL_MS = 25;

export async function drain(python: string, side: Side, worker: string, tasks: number): Promise<Measures> {
  const group = await ChildGroup.open();
  const cwd = join(projectRoot(), 'bench/celery');
  const environment = { SERVER_URL: side.server.urls[0] ?? '', CALLS_FILE: join(group.directory, 'calls') };
  try {
    await runProgram([python, side.producer, String(tasks)], { cwd, environment });
    const before = await side.storedResults();
    const untilStored = async (wanted: number): Promise<number> => {
      let stored = 0;
      const isOver = async () => {
        stored = (await side.storedResults()) - before;
        return stored >= wanted || group.exitedChild !== undefined;
      };
      await waitFor(isOver, DRAIN_MS_MAX, POLL_MS);
      if (stored >= wanted) return stored;
      throw new Error(`only ${stored} of ${tasks} results were stored\n${group.stderrTail()}`);
    };
    group.start('worker', [python, ...worker.split(' ')], { cwd, env: { ...childEnvironment(), ...environment } });

    const count = tasks - (await untilStored(tasks * WARM_UP_SHARE));
    const startedAtMs = performance.now();
    if (count <= 0) throw new Error('the backlog was drained during the warm-up: raise --seconds');
    const costs = watchCosts({ ...side.server, processes: [...side.server.processes, group.measured('worker')] });
    await untilStored(tasks);
    const measures = { perSecond: (1_000 * count) / (performance.now() - startedAtMs), count, ...costs(count) };

    const calls = (await readFile(environment.CALLS_FILE, 'utf8')).trimEnd().split('\n');
    const distinct = new Set(calls).size;
    if (calls.length !== tasks || distinct !== tasks)
      throw new Error(`${distinct} of ${tasks} tasks ran, in ${calls.length} calls`);
    return measures;
  } finally {
    await group.close();
  }
}

export function carillonSide(server: SystemUnderTest): Side {
  const storedResults = async () => {
    const response = await fetch(`${server.urls[0]}/v1/jobs/record`, { signal: AbortSignal.timeout(RESPONSE_MS_MAX) });
    return ((await response.json()) as { success_count: number }).success_count;
  };
  return { server, producer: 'with_carillon.py', tasksPerSecond: 3_000, storedResults };
}

export function celerySide(server: SystemUnderTest): Side {
  const { hostname, port } = new URL(server.urls[0] ?? '');
  const storedResults = async () => {
    const socket = connect(Number(port), hostname, () => socket.write('DBSIZE\r\n'));
    const signal = AbortSignal.timeout(RESPONSE_MS_MAX);
    const [response] = await once(socket, 'data', { signal }).finally(() => socket.destroy());
    return Number(String(response).slice(1));
  };
  return { server, producer: 'with_celery.py', tasksPerSecond: 1_000, storedResults };
}
