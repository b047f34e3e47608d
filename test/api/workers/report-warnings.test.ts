/** Whatever the server shortens or ignores in a worker's report leaves a line in the attempt's output. */
import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { PollingWorker } from './polling-worker.ts';
import { WorkerCluster } from './worker-cluster.ts';

const LONG_ERROR = `${'x'.repeat(200)} and its cause`;

test('each shortened or ignored value leaves one line, however often it is reported', { slow: true }, async () => {
  const workers = await WorkerCluster.start();
  const worker = new PollingWorker({ cluster: workers }, {});

  for (const [fields, warning] of [
    [{ error: 'no', retry: '48h' }, 'the retry delay of 48h is shortened to its limit of one day'],
    [{ snooze: '3d' }, 'the snooze delay of 3d is shortened to its limit of one day'],
    [{ snooze: '3M' }, 'M in the snooze delay 3M means minutes, since the limit is one day'],
    [{ retry: '1m' }, 'retry is ignored: the attempt has no error'],
    [{ error: LONG_ERROR }, `the error is shortened to 200 characters; in full: ${LONG_ERROR}`],
    [{ progress: 40 }, 'progress must be an object with percent and text: anything else is ignored'],
    [{ progress: { stage: 'a' } }, 'progress must be an object with percent and text: anything else is ignored'],
    [{ progress: { percent: '40' } }, 'the percentage of the progress is ignored: it must be a number from 0 to 100'],
    [{ progress: { percent: 400 } }, 'the percentage of the progress is limited to the range 0 to 100'],
    [{ progress: { text: {} } }, 'the text of the progress is ignored: it must be a string'],
    [{ error: 'no', retry: '24h', progress: { percent: null, text: 'a' } }, undefined],
  ] as const) {
    const [id] = await workers.enqueue(1);
    const { execution } = await worker.take();

    worker.fields = { runs: [{ execution, output: 'half a line', ...fields }] };
    await worker.poll();
    worker.fields = {};
    await worker.end(fields);

    const output = at(await workers.call('GET', `/v1/runs/${id}?consistent=true`), 'executions.0.output');
    assert.deepEqual(
      String(output).match(/^carillon: .*/gm),
      warning === undefined ? null : [`carillon: warning: ${warning}`],
    );
    await workers.cluster.send([{ method: 'POST', url: `/v1/runs/${id}/stop?wait=false` }]);
  }
});
