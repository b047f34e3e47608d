import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { meanStages, summarize } from '../../../bench/study/run-stages.ts';
import { TraceReader } from '../../../bench/study/traces.ts';
import { attemptIdOf, hashKey, uidOf } from '../../../src/jobs/ids.ts';
import { CAUSE } from '../../../src/jobs/run.ts';
import { hashedRunId } from '../../jobs/hashed-run-id.ts';

const RUN = hashedRunId(uidOf(1, 1), CAUSE.hand, hashKey('a'));
const EXECUTION = attemptIdOf(RUN, 0, 1);

test('trace events from three nodes are merged into one trace per run', async (context) => {
  const folder = await mkdtemp(join(tmpdir(), 'carillon-marks-'));
  context.after(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, '1-0'), 'thread 1 0\nbalanced a 1000\nreached a 1500\nreached b 1600\nheap 10,2');
  await writeFile(join(folder, '1-1'), `thread 12 0\nheap 5,1 0\nlevel /data/state=7 0\nstored ${RUN} 9000\n`);
  await writeFile(
    join(folder, '2-1'),
    `forwarded a 3000\nplanned a 3250\ncommitted a=${RUN} 5000\nreported ${EXECUTION} 8000\nstored ${RUN} 8500\n`,
  );
  await writeFile(join(folder, '3-0'), `dispatched ${EXECUTION} 6000\n`);

  const reader = new TraceReader(folder);
  const traces = reader.traces(
    new Map([
      ['a', [0, 10_000]],
      ['b', [0, 10_000]],
    ]),
  );

  assert.equal(traces.length, 1, 'the second request never reached a leader');
  assert.deepEqual({ ...traces[0], atUs: null }, { atUs: null, server: 1, leader: 2, worker: 3 });
  assert.deepEqual(meanStages(traces), {
    'arrive at the balancer': 1,
    'reach a node': 0.5,
    'forward to the leader': 1.5,
    schedule: 0.25,
    'agree by Raft': 1.75,
    dispatch: 1,
    'execute and answer': 2,
    'store the result': 1,
    'return to the client': 1,
  });
  assert.equal(summarize(traces).meanMs, 10);
  const consensus = reader.threads().find(({ tid }) => tid === 12);
  assert.deepEqual(consensus, {
    pid: 1,
    tid: 12,
    name: 'consensus',
    heapBytes: 5,
    externalBytes: 1,
    levelBytes: new Map([['/data/state', 7]]),
  });
});
