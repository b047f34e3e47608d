/** Every entry of `RUN_ATTRIBUTES`, on a real node: from the request to views, filters, commands and handlers. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { type Connection, connect } from '../../src/client/connect.ts';
import { ATTRIBUTE_NAMES, RUN_ATTRIBUTES } from '../../src/jobs/runs/run-attributes.ts';
import { type DevNode, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';

const MANUAL = { schedule: '@manually', targets: 1 };

let node: DevNode;
let carillon: Connection;

before(async () => {
  const functions = await temporaryDirectory();
  await writeFile(join(functions, 'field.mjs'), 'export default (name, context) => context[name];');
  node = await startDevNode({ args: ['--functions-dir', functions] });
  carillon = await connect(node.url);
});

for (const name of ATTRIBUTE_NAMES) {
  test(`a command and a function receive a run's ${name}, and a run without one has none`, async () => {
    const [command, call] = [`${name}-command`, `${name}-function`];
    await carillon.put({
      ...MANUAL,
      name: command,
      command: `printenv ${RUN_ATTRIBUTES[name].variable} || echo unset`,
    });
    await carillon.put({ ...MANUAL, name: call, executor: 'function', executor_config: { module: 'field.mjs' } });

    const given = await node.cli('job', 'run', command, `--${name}`, 'mail:digest');
    const plain = await node.cli('job', 'run', command);
    const { executions } = await carillon.run(call, { payload: name, [name]: 'mail:digest' });

    assert.deepEqual([given.out, plain.out, executions[0]?.result], ['mail:digest\n', 'unset\n', 'mail:digest']);
  });

  test(`a worker's handler receives each run's own ${name}, also if the runs are sent together`, async () => {
    const queue = await carillon.queue(`${name}-work`);
    const values = ['first', undefined, 'third', 'fourth'];
    const ids: string[] = [];
    for (const value of values) ids.push(await carillon.start(queue.name, { payload: 1, [name]: value }));

    const worker = carillon.work(queue.name, (_payload, context) => context[name] ?? 'none', { slots: values.length });
    const runs = await Promise.all(ids.map((id) => carillon.wait(id))).finally(() => worker.close());

    assert.deepEqual(
      runs.map(({ executions }) => executions[0]?.result),
      ['first', 'none', 'third', 'fourth'],
    );
  });

  test(`the API and the command line show a run's ${name}, and filter and count by it`, async () => {
    const job = (await carillon.queue(`${name}-list`)).name;
    const id = await carillon.start(job, { payload: 1, [name]: 'wanted' });
    await carillon.start(job, { payload: 2, [name]: 'other' });
    await carillon.start(job, { payload: 3 });

    const run = await carillon.call('run-get', { id });
    const { items } = await carillon.call('run-list', { query: { job, [name]: 'wanted' } });
    const shown = await node.cli('run', 'show', id);
    const listed = await node.cli('run', 'list', '--job', job, `--${name}`, 'wanted');
    const counted = await node.cli('run', 'count', '--job', job, '--by', name);

    assert.deepEqual([run[name], items.map((item) => [item.id, item[name]])], ['wanted', [[id, 'wanted']]]);
    assert.match(shown.out, new RegExp(`^${name} wanted$`, 'm'));
    assert.match(listed.out, new RegExp(`^RUN +JOB +${name.toUpperCase()} .*\\n${id} +${job} +wanted .*\\n$`));
    assert.match(counted.out, /^wanted +1\b/m);
  });

  test(`a queue's failures show their ${name}, and can be filtered by it`, async () => {
    const job = `${name}-failing`;
    await carillon.put({ ...MANUAL, name: job, command: 'false' });
    const ids = await Promise.all(['wanted', 'other'].map((value) => carillon.start(job, { [name]: value })));
    await Promise.all(ids.map((id) => carillon.wait(id)));

    const { items } = await carillon.call('queue-failures', { name: job, query: { [name]: 'wanted' } });

    assert.deepEqual(
      items.map((item) => [item.run, item[name]]),
      [[ids[0], 'wanted']],
    );
  });
}
