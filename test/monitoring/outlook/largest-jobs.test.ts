import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { DiskReader } from '../../../src/api/state/disk-reader.ts';
import { putOutput } from '../../../src/executors/results/output-store.ts';
import { runIdOf, uidOf } from '../../../src/jobs/ids.ts';
import { CAUSE } from '../../../src/jobs/run.ts';
import { largestJobs } from '../../../src/monitoring/outlook/largest-jobs.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { openLevelStorage } from '../../../src/store/level-storage.ts';
import type { Write } from '../../../src/store/storage.ts';
import { test } from '../../helpers/slow.ts';

const JOBS = 10_000;

/** Reopening moves the rows from the write buffer to files. */
async function readerOf(context: TestContext, writes: readonly Write[], isFlushed = true): Promise<DiskReader> {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-largest-'));
  const written = await openLevelStorage(directory);
  await promisify(written.write.bind(written))(writes);
  if (isFlushed) await written.close();
  const storage = isFlushed ? await openLevelStorage(directory) : written;
  context.after(() => storage.close().then(() => rm(directory, { recursive: true })));
  return new DiskReader(() => storage);
}

function rows(count: number, bytes: number, keyOf: (at: number) => string): Write[] {
  return Array.from({ length: count }, (_, at) => ({ type: 'put', key: keyOf(at), value: randomBytes(bytes) }));
}

test('the largest jobs are found among many with a bounded number of reads', { slow: true }, async (context) => {
  const [backlog, uploads, chatty] = [uidOf(7, 57), uidOf(49, 9_999), uidOf(3, 3)];
  const state = await readerOf(context, [
    ...rows(JOBS, 200, (at) => keys.run(uidOf(at % 50, at), 'a')),
    ...rows(900, 1_000, (at) => keys.run(backlog, `m${at}`)),
    ...rows(100, 1_000, (at) => keys.page(keys.timers(backlog), `${at}`)),
    ...rows(60, 10_000, (at) => keys.payload(uploads, 'p', at)),
    ...rows(200, 1_000, (at) => keys.fire(uploads, at)),
  ]);
  const tails = (uid: string, length: number) =>
    Array.from({ length }, (_, at) => putOutput(`${uid}-m${at}-0-1`, randomBytes(10_000), at)).flat();
  // One uid is a prefix of the other.
  const output = await readerOf(context, [...tails(chatty, 50), ...tails(`${chatty}0`, 30)]);
  const page = context.mock.method(state, 'page');

  const jobs = await largestJobs(state, output);

  const sizes = jobs.map((job) => [job.bytes, job.run_bytes, job.payload_bytes, job.schedule_bytes, job.output_bytes]);
  assert.deepEqual(
    sizes.slice(0, 4).map((row) => row.map((bytes) => Math.round(bytes / 100_000)).join(' ')),
    ['10 10 0 0 0', '8 0 6 2 0', '5 0 0 0 5', '3 0 0 0 3'],
  );
  assert.ok(page.mock.callCount() < 1_300, `${page.mock.callCount()} reads`);
});

test('rows in the write buffer count too, and a deleted job has no name', async (context) => {
  const state = await readerOf(
    context,
    rows(9, 10_000, (at) => keys.run(uidOf(0, at < 2 ? 5 : 6), `m${at}`)),
    false,
  );

  const jobs = await largestJobs(state, await readerOf(context, [], false));

  assert.deepEqual(
    jobs.map(({ name, bytes }) => `${name} ${Math.round(bytes / 10_000)}`),
    ['null 7', 'null 2'],
  );
});

test('output files count for their job', async (context) => {
  const run = runIdOf(uidOf(1, 1), CAUSE.schedule, 1_000);
  const files = new Map([`${run}-0-1`, `${run}-0-2`, 'lost+found'].map((name) => [name, 500]));

  const jobs = await largestJobs(await readerOf(context, []), await readerOf(context, []), files);

  assert.deepEqual(
    jobs.map((job) => [job.bytes, job.output_bytes]),
    [[1_000, 1_000]],
  );
});
