/**
 * Which files does a call pass, from the socket to the answer? Those that it passes each time. All actors share one thread
 * here, on a node that is a cluster of its own: what goes between machines comes on top.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePort } from '../test/helpers/free-port.ts';
import { noopJob, putJob } from './bench-jobs.ts';
import { childEnvironment } from './child-group.ts';
import type { Figure } from './figure.ts';
import { pause } from './harness.ts';
import { callJson, HttpConnection } from './http-client.ts';
import { FUNCTIONS, MAIN } from './node.ts';

const HOOK = fileURLToPath(new URL('./way-hook.js', import.meta.url));
/** What only a timer runs is not there each time. */
const TIMES = 5;
const START_MS_MAX = 30_000;

export async function way(): Promise<Figure[]> {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-bench-way-'));
  const port = await freePort();
  const own = ['--data-dir', directory, '--http-addr', `127.0.0.1:${port}`, '--threads', '1', '--log-level', 'warn'];
  const node = spawn(
    process.execPath,
    ['--import', HOOK, MAIN, 'dev', ...own, '--tag', 'my_role=web', '--functions-dir', FUNCTIONS],
    {
      env: childEnvironment(),
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    },
  );
  const passed = async () => {
    node.send('');
    const [files] = (await once(node, 'message')) as [readonly string[]];
    return files;
  };
  /** `act` is done several times before: the first time does more. */
  const look = async (label: string, before: () => Promise<void>, act: () => Promise<unknown>): Promise<Figure> => {
    let common: readonly string[] = [];
    for (let time = 0; time <= TIMES; time += 1) {
      await before();
      await passed();
      await act();
      const files = await passed();
      common = time <= 1 ? files : common.filter((file) => files.includes(file));
    }
    return { question: 'way', label, measures: { count: common.length }, note: common.toSorted().join(', ') };
  };
  try {
    const connection = await connect(`http://127.0.0.1:${port}`);
    const body = noopJob('way');
    const figures = [
      await look('a job is put', none, () =>
        callJson(connection, { method: 'POST', path: '/v1/jobs', body, status: 201 }),
      ),
      await look('a job is run by hand and waited for', none, () =>
        callJson(connection, { method: 'POST', path: '/v1/jobs/way/run', status: 200 }),
      ),
    ];
    await putJob(connection, noopJob('way', '* * * * * *'));
    figures.push(await look('a job fires by its schedule', untilSecond, () => pause(2 * AROUND_MS)));
    connection.close();
    return figures;
  } finally {
    node.kill('SIGTERM');
    if (node.exitCode === null) await once(node, 'exit');
    await rm(directory, { recursive: true, force: true });
  }
}

async function connect(url: string): Promise<HttpConnection> {
  for (const endMs = performance.now() + START_MS_MAX; performance.now() < endMs; await pause(50)) {
    const connection = new HttpConnection(url);
    try {
      if ((await connection.call('GET', '/v1/leader')).status === 200) return connection;
    } catch {
      // It does not listen yet.
    }
    connection.close();
  }
  throw new Error(`no answer within ${START_MS_MAX / 1_000} s`);
}

const none = () => Promise.resolve();

/** Of a second: the job fires and its run ends well within. */
const AROUND_MS = 100;

/** Until a moment before the next second begins. */
function untilSecond(): Promise<void> {
  return pause(2_000 - AROUND_MS - (Date.now() % 1_000));
}
