/** A single node converts data of format 1 to format 2. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFile, rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect } from '../../src/client/connect.ts';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { TinyDisk } from '../chaos/cluster/tiny-disk.ts';
import { bytesIn, STAGES, statesIn, suspendAt } from '../helpers/conversion-stages.ts';
import { dataFormatOf } from '../helpers/data-format.ts';
import { carillon, type DevNode, spawnNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { contentsOf, copyOf, createFormat1Data, succeed, WAITING } from '../helpers/format-1-data.ts';
import { createGate, createMarker } from '../helpers/marker.ts';
import { bySize } from '../helpers/size.ts';

const IS_LONG = bySize({ quick: false, all: false, long: true });
const AS_ROOT = { skip: process.getuid?.() === 0 ? false : 'only root may mount a small file system' };
const SMALL_RESERVE = ['--min-free-mib', '1'];
const NO_SPACE = 'cannot convert to data format 2';

const data = await createFormat1Data();

test('a data directory with unapplied log entries is converted once', async () => {
  const directory = await copyOf(data.killed);

  const node = await startDevNode({ directory });
  await assertIntact(node, 2);
  assert.equal((await node.stop()).code, 0);
  const restarted = await startDevNode({ directory });

  assert.doesNotMatch(restarted.log(), /converting the state/);
  await assertIntact(restarted, 2);
  await assertQueueContinues(restarted);
  await restarted.stop();
});

test('a format-2 node restores a format-1 backup, and its own backup can be restored', async () => {
  const [first, second] = await Promise.all([startDevNode(), startDevNode()]);
  const backup = join(await temporaryDirectory(), 'format-2.jsonl.gz');

  await succeed(first, 'restore', data.backup);
  await assertIntact(first, 2);
  await succeed(first, 'backup', backup);
  await succeed(second, 'restore', backup);

  await assertIntact(second, 2);
  await Promise.all([first.stop(), second.stop()]);
});

for (const signal of IS_LONG ? (['SIGKILL', 'SIGTERM'] as const) : (['SIGKILL'] as const)) {
  for (const stage of IS_LONG ? STAGES : (['while copying'] as const)) {
    test(`a format conversion that gets ${signal} ${stage} loses no data`, async () => {
      const { kill, ended, directory } = await suspendAt(stage, () => copyOf(data.killed));

      kill(signal);
      kill('SIGCONT');
      const { code, error } = await ended;
      const node = await startDevNode({ directory });

      assert.equal(code, signal === 'SIGTERM' ? 0 : null, error);
      await assertIntact(node, 2);
      await assertQueueContinues(node);
      await node.stop();
    });
  }
}

test(
  'a node without disk space keeps the old format, and converts once space is freed, while running a job and serving requests',
  AS_ROOT,
  async (context) => {
    const { node, freeSpace } = await startWithoutSpace(context);
    await assertIntact(node, 1);
    await until('health warns', async () => (await node.call('GET', '/health')).text.includes(NO_SPACE) || undefined);
    const [marker, gate, starts] = [
      await createMarker(),
      await createGate(),
      join(await temporaryDirectory(), 'starts'),
    ];
    const script = `echo before | tee -a ${starts}; ${marker.command}; ${gate.command}; echo after`;
    await node.call('POST', '/v1/jobs', { body: { name: 'long', schedule: '@manually', command: script } });
    await node.call('POST', '/v1/jobs/long/run?wait=false');
    await marker.untilCreated();
    const contents = await contentsOf(node);

    await freeSpace();
    await Promise.all([
      requestUntilConverted(node, 'GET', '/livez'),
      requestUntilConverted(node, 'GET', '/v1/jobs/report'),
      requestUntilConverted(node, 'PUT', '/v1/limits/database?units=7'),
    ]);
    assert.deepEqual(await contentsOf(node), contents);
    await gate.open();

    const attempts = await until('the attempt has finished', async () => {
      const { items } = await node.call('GET', '/v1/jobs/long/executions');
      return items.some(({ outcome }) => outcome === null)
        ? undefined
        : items.filter(({ outcome }) => outcome !== 'refused');
    });
    assert.deepEqual(
      attempts.map(({ outcome, output }) => [outcome, output]),
      [['succeeded', 'before\nafter\n']],
    );
    assert.equal(await readFile(starts, 'utf8'), 'before\n');
    assert.ok(!(await node.call('GET', '/health')).text.includes(NO_SPACE));
    assert.equal((await node.stop()).code, 0);
  },
);

if (IS_LONG) {
  test(
    'a disk that fills during the conversion loses nothing, and the next start waits for space',
    AS_ROOT,
    async (context) => {
      const disk = await mountDisk(context);
      const { kill, ended, directory } = await suspendAt(
        'while copying',
        () => copyOf(data.killed, disk.directory),
        SMALL_RESERVE,
      );

      await disk.fill();
      kill('SIGCONT');
      const { code, error } = await ended;
      assert.deepEqual([code, dataFormatOf(directory)], [7, 1], error);
      await disk.free();
      const freeSpace = await leaveTooLittleSpace(disk);
      const waiting = await spawnNode('dev', { directory, args: ['--http-addr', '127.0.0.1:0', ...SMALL_RESERVE] });
      await until('the node waits for space', async () => waiting.log().includes(NO_SPACE) || undefined);
      await freeSpace();
      const node = await waiting.up;

      await assertIntact(node, 2);
      await assertQueueContinues(node);
      await node.stop();
    },
  );

  test('`cluster recover` leaves a format-1 directory in format 1, and the next start converts it', async () => {
    const directory = await copyOf(data.killed);

    await recover(directory);
    assert.equal(dataFormatOf(directory), 1);
    const node = await startDevNode({ directory });

    await assertIntact(node, 2);
    await node.stop();
  });

  test('`cluster recover` completes an interrupted conversion', async () => {
    const { kill, ended, directory } = await suspendAt('while copying', () => copyOf(data.killed));
    kill();
    await ended;

    await recover(directory);
    assert.equal(dataFormatOf(directory), 2);
    const node = await startDevNode({ directory });

    await assertIntact(node, 2);
    await node.stop();
  });

  test('a node converts its data directory with --threads 1', async () => {
    const node = await startDevNode({ directory: await copyOf(data.killed), args: ['--threads', '1'] });

    await assertIntact(node, 2);
    await assertQueueContinues(node);
    assert.equal((await node.stop()).code, 0);
  });

  test('an API token from a pipe is still required after the format conversion', async () => {
    const [pipe, token] = [join(await temporaryDirectory(), 'token'), 'piped-'.repeat(4)];
    execFileSync('mkfifo', ['--mode=600', pipe]);
    const directory = await copyOf(data.stopped);

    const [node] = await Promise.all([
      startDevNode({ directory, args: ['--api-token-file', pipe] }),
      writeFile(pipe, token),
    ]);

    await assertIntact(node, 2, bearer(token));
    assert.equal((await node.call('GET', '/v1/jobs')).status, 401);
    await node.stop();
  });

  test('an API token that SIGHUP has replaced stays replaced after the format conversion', AS_ROOT, async (context) => {
    const file = join(await temporaryDirectory(), 'token');
    const [first, second, third] = ['first-'.repeat(4), 'second-'.repeat(4), 'third-'.repeat(4)];
    await writeFile(file, first, { mode: 0o600 });
    const { node, freeSpace } = await startWithoutSpace(context, ['--api-token-file', file]);
    const statusWith = async (token: string) => (await node.call('GET', '/v1/jobs', { headers: bearer(token) })).status;
    const rotateTo = async (token: string): Promise<void> => {
      await writeFile(file, token);
      process.kill(node.pid, 'SIGHUP');
      await until('the new token is valid', async () => (await statusWith(token)) === 200 || undefined);
    };
    await rotateTo(second);

    await freeSpace();
    await requestUntilConverted(node, 'GET', '/v1/jobs', bearer(second));

    assert.equal(await statusWith(first), 401);
    await assertIntact(node, 2, bearer(second));
    await rotateTo(third);
    assert.equal(await statusWith(second), 401);
    await node.stop();
  });
}

async function assertIntact(node: DevNode, format: 1 | 2, headers = {}): Promise<void> {
  assert.equal(dataFormatOf(node.directory), format, node.log());
  assert.deepEqual(await contentsOf(node, headers), data.contents);
  if (format === 1) assert.equal(await levelOf(node, headers), 10);
  else
    await until(
      'the leader has raised the feature level',
      async () => (await levelOf(node, headers)) === KNOWN_LEVEL || undefined,
    );
  assert.equal(statesIn(node.directory).length, 1, 'an unused state folder was left behind');
}

async function assertQueueContinues(node: DevNode): Promise<void> {
  const client = await connect(node.url, { note: () => {} });
  const payloads: unknown[] = [];
  try {
    await client.start('waiting', { payload: 'new' });
    const worker = client.work('waiting', (payload) => void payloads.push(payload), { slots: 1 });
    await until('the worker has received the new run', async () => payloads.includes('new') || undefined);
    await worker.close();
  } finally {
    await client.close();
  }
  assert.deepEqual(payloads, [...WAITING, 'new']);
}

/**
 * Every request must succeed, with two exceptions: the one write that is in flight at the format switch, and requests that a
 * busy machine holds for more than 4.5 s.
 */
async function requestUntilConverted(node: DevNode, method: string, path: string, headers = {}): Promise<void> {
  let refusalsLeft = method === 'GET' ? 0 : 1;
  const succeedsInFormat2 = async (): Promise<true | undefined> => {
    const [format, sentMs] = [dataFormatOf(node.directory), performance.now()];
    const { status, text } = await node.call(method, path, { headers });
    if (status === 503 && performance.now() - sentMs > 4_000) return undefined;
    if ((status === 503 || status === 504) && format === 1 && refusalsLeft-- > 0) return undefined;
    assert.equal(status, 200, `${method} ${path}: ${text}\n${node.log()}`);
    return format === 2 || undefined;
  };
  await until(`${method} ${path} succeeds in format 2`, succeedsInFormat2, 60_000);
}

async function levelOf(node: DevNode, headers = {}): Promise<unknown> {
  return (await node.call('GET', '/v1/cluster', { headers })).body['feature_level'];
}

async function recover(directory: string): Promise<void> {
  const { code, out, error } = await carillon(['cluster', 'recover', '--data-dir', directory]);
  assert.equal(code, 0, error);
  assert.match(out, /with 4 jobs/);
}

async function mountDisk(context: TestContext): Promise<TinyDisk> {
  const disk = await TinyDisk.mount(await temporaryDirectory(), '64m');
  // Lazily, because a failed test leaves its node running.
  context.after(() => execFileSync('umount', ['--lazy', disk.directory]));
  return disk;
}

/** Leaves enough space to run, but not to convert. Returns a function that frees the rest. */
async function leaveTooLittleSpace(disk: TinyDisk): Promise<() => Promise<void>> {
  const ballast = join(disk.directory, 'ballast');
  const { bavail, bsize } = await statfs(disk.directory);
  await writeFile(ballast, Buffer.alloc(bavail * bsize - bytesIn(join(data.stopped, 'state'))));
  return () => rm(ballast);
}

async function startWithoutSpace(context: TestContext, args: readonly string[] = []) {
  const disk = await mountDisk(context);
  const directory = await copyOf(data.stopped, disk.directory);
  const freeSpace = await leaveTooLittleSpace(disk);
  const node = await startDevNode({ directory, args: [...SMALL_RESERVE, ...args] });
  await until('the node warns', async () => node.log().includes(NO_SPACE) || undefined);
  return { node, freeSpace };
}

function bearer(token: string): Record<string, string> {
  return { authorization: `Bearer ${token}` };
}
