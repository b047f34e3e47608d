/** Whatever a feature level gates either takes effect, or the caller is told that the hold prevents it. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { OPERATION_ENTRIES } from '../../src/api/operation-table.ts';
import { type Feature, levelOf } from '../../src/base/features.ts';
import type { ClientCall } from '../../src/client/client.ts';
import { FORMAT_2_LEVEL, KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import { GATED_COMMANDS, GATED_FIELDS, GATED_REQUESTS } from '../helpers/gated-features.ts';
import { type HeldNode, JOB_WRITE_PATHS, startHeldNode } from '../helpers/held-node.ts';

const HOLD = /feature level \d+: hold-feature-level is set on dev/;

for (let level = FORMAT_2_LEVEL; level <= KNOWN_LEVEL; level += 1) {
  /** A feature is tried just below its level, and at it. */
  const nearLevel = <Case extends readonly [Feature, ...unknown[]]>(cases: readonly Case[]) =>
    cases.filter(([feature]) => [level, level + 1].includes(levelOf(feature)));

  test(`with feature level ${level} held`, async (t) => {
    const node = await startHeldNode(t, level);

    for (const [path, write] of Object.entries(JOB_WRITE_PATHS))
      await t.test(`a gated job field is stored through ${path}, or the hold is named`, async () => {
        for (const [feature, fields] of nearLevel(GATED_FIELDS)) {
          const name = `${path}-${feature}`.toLowerCase().replace(/\W+/g, '-');
          const told = await write(node, { name, schedule: '@manually', command: 'true', targets: 1, ...fields });

          assert.equal(HOLD.test(told), level < levelOf(feature), `${feature}: ${told}`);
          if (level < levelOf(feature)) continue;
          const { body } = await node.call('GET', `/v1/jobs/${name}?consistent=true`);
          for (const [field, value] of Object.entries(fields)) assert.deepEqual(body[field], value, `${name}: ${told}`);
        }
      });

    for (const [feature, line, effect] of nearLevel(GATED_COMMANDS))
      await t.test(`carillon ${line}`, async () => {
        const { out, error } = await node.cli(...line.split(' '));

        assert.equal(HOLD.test(error), level < levelOf(feature), out + error);
        if (level >= levelOf(feature)) assert.match(out + error, effect);
      });

    if (level >= levelOf('stored-receivers'))
      await t.test('a new Slack receiver gets incidents only from their level', async () => {
        const line = `notification add chat-${level} --slack http://127.0.0.1/ --label team=nobody --no-test`;
        const { out } = await node.cli(...line.split(' '));

        assert.match(out, level < levelOf('incident-reports') ? /gets: failed, / : /gets: incident\n/);
      });

    const overEachTransport = async (call: ClientCall): Promise<readonly string[]> => {
      const hasSubject = OPERATION_ENTRIES.some(([name, { nats }]) => name === call.operation && nats !== null);
      return [await node.overHttp(call), ...(hasSubject ? [await node.overNats(call)] : [])];
    };
    for (const [feature, call] of nearLevel(GATED_REQUESTS))
      await t.test(`a request that needs ${feature}`, async () => {
        for (const told of await overEachTransport(call)) assert.equal(HOLD.test(told), level < levelOf(feature), told);
      });

    await t.test('every gated operation names the hold over HTTP and NATS', async () => {
      for (const [operation, { level: needed }] of OPERATION_ENTRIES) {
        if (needed === undefined) continue;
        const call = { operation, name: 'mail', id: 'none' };
        for (const told of await overEachTransport(call))
          assert.equal(HOLD.test(told), level < needed, `${operation}: ${told}`);
      }
    });

    if (level === levelOf('stream-ranges') - 1)
      await t.test('previews name the hold, and apply names it once', () => preview(node));
  });
}

test('with the level held, a backfill runs the times of jobs, and warns about those of queue schedules', async (t) => {
  const node = await startHeldNode(t, levelOf('schedule-backfills') - 1);
  await node.call('PUT', '/v1/queues/mail', { body: { on_pause: null } });
  await node.cli('job', 'pause', '--all');
  await node.cli('job', 'put', '--name', 'tick', '--schedule', '* * * * * *', '--command', 'true');
  await node.cli('queue', 'schedule', 'mail', 'tick', '--schedule', '* * * * * *');
  const command = ['job', 'backfill', '--missing', '--paused', '--json'];
  await until('both have skipped a time', async () => {
    const { out } = await node.cli(...command, '--all', '--dry-run');
    return (out.includes('"job":"mail"') && out.includes('"job":"tick"')) || undefined;
  });
  await node.cli('job', 'resume', '--all');

  const [all, named] = [await node.cli(...command, '--all'), await node.cli(...command, 'mail')];
  const keyed = await node.cli(...command, 'mail', '--key', 'tick');

  assert.deepEqual([all.code, named.code, keyed.code], [0, 0, 125], all.error + named.error);
  for (const { error } of [all, named, keyed]) assert.match(error, HOLD);
  assert.match(all.out, /^\{"job":"tick","succeeded":[1-9]\d*,"failed":0,"left":0\}\n$/);
});

async function preview(node: HeldNode): Promise<void> {
  const body = JSON.stringify({ name: 'files', command: 'true', nats_subjects: ['files'], nats_encoding: 'base64' });
  const file = join(await temporaryDirectory(), 'job.json');
  await writeFile(file, body);

  assert.match(await node.overHttp({ operation: 'check', body }), HOLD);
  // The second apply stores nothing new.
  for (const command of ['plan', 'apply', 'apply']) {
    const { error } = await node.cli(command, '-f', file);
    assert.equal(error.split(HOLD).length - 1, 1, `${command}: ${error}`);
  }
}
