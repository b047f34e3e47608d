import assert from 'node:assert/strict';
import { test } from 'node:test';
import { submit } from '../../src/api/submit.ts';
import type { RestoreStep } from '../../src/scheduler/state/model/meta-fields.ts';
import { JobStreams } from '../../src/streams/nats-streams.ts';
import { WorkerCluster } from '../api/workers/worker-cluster.ts';
import { Machine } from '../scheduler/machine.ts';
import { BEGIN, backup, rowsOf } from '../scheduler/state/cluster/restore-steps.ts';

test('no stream is read until a restore has ended', async (t) => {
  const machine = new Machine();
  machine.put({ natsStream: 'MAIL' });
  const fixture = new WorkerCluster();
  const { cluster } = fixture;
  await cluster.start();
  const restore = (step: RestoreStep) => cluster.settled(submit(cluster.context, {}, { type: 'restore', ...step }));
  // Without NATS, every reader that starts is counted as failing.
  let readers = 0;
  const gauge = (name: string, value: number): void => {
    if (name === 'carillon_nats_streams_failing') readers = Math.max(readers, value);
  };
  const streams = new JobStreams({
    context: { ...cluster.context, metrics: { gauge, count() {}, observe() {} } },
    ...{ cluster: 'test', nodeName: 's1', domain: '', endpoint: undefined, shared: () => undefined },
    ...{ series: { replace() {} }, seriesMax: 0 },
  });
  t.after(() => streams.stop());

  await restore(BEGIN);
  await restore({ backup, step: 'rows', rows: rowsOf({ machine }) });
  await fixture.runFor(5_000);

  assert.equal((await cluster.settled(cluster.context.backend.jobs.natsJobs())).length, 1);
  assert.equal(readers, 0, 'a reader started during the restore');
  await restore({ backup, step: 'end' });
  await fixture.until(() => readers === 1, 20_000);
});
