import assert from 'node:assert/strict';
import { test } from 'node:test';
import { API, dispatchRequest } from '../../src/api/dispatch.ts';
import { ENQUEUE_PARAMS } from '../../src/api/operation-definition.ts';
import { OPERATION_ENTRIES } from '../../src/api/operation-table.ts';
import { SELECTORS } from '../../src/api/selectors.ts';
import { serializeCall } from '../../src/client/typed-call.ts';
import { at, setup } from './http-transport.ts';
import { workflowFixture } from './workflow-fixture.ts';

/** Fields that are data or options, so that an empty one selects nothing more. */
const VALUES =
  `runoncreate reason release wait timeout again cursor all command env payload inputs tags scheduled_at runs then
  keep_next stream_position effects units rate defaults default_zone default_targets keep_fires keep_audit learner role expires description any_tags uses ephemeral
  delete_payloads max_offline return_to flow response value closed parallel wait_workflow as pause.until pause.earlier_reason pause.replace secret-set.unmasked secret-delete.force take.until hook.key sign-in-start.group
  receiver-set.heartbeat receiver-set.method receiver-set.headers receiver-set.secret mail_host mail_port mail_from mail_username mail_password mail_owners all_jobs`
    .split(/\s+/)
    .concat(Object.keys(ENQUEUE_PARAMS).map((field) => `run.${field}`));

/** Fields that their own handler refuses when they are empty, with the rest of a valid request. */
const VALIDATED: Readonly<Record<string, readonly [fields: string, rest?: object]>> = {
  pause: ['metadata'],
  resume: ['metadata'],
  run: ['node'],
  exec: ['node', { command: 'true' }],
  'queue-unschedule': ['key'],
  'backfill-start': ['from times'],
  'backfill-check': ['from times'],
  'workflow-retry-many': ['date'],
  'workflow-mark': ['step'],
  'receiver-set': ['type url to'],
};

const WRITES = OPERATION_ENTRIES.filter(([, { http }]) => !http[0]?.startsWith('GET '));

test('every write refuses an empty value in each field that is not known to be plain data', async () => {
  const { call, run } = await workflowFixture({ a: {}, b: { after: 'a' } });
  const { id } = await run('a');

  for (const [name, { http, query, fields = {} }] of WRITES) {
    const [method = '', path = ''] = String(http.at(-1)).replace(':id', id).replace(/:\w+/, 'a').split(' ');
    const [validated = '', rest] = VALIDATED[name] ?? [];
    for (const field of Object.keys({ ...query, ...fields })) {
      if (VALUES.includes(field) || VALUES.includes(`${name}.${field}`)) continue;
      const { status, json } = await (field in fields
        ? call(method, path, { ...rest, [field]: '' })
        : call(method, `${path}?${field}=`));

      assert.equal(status, 400, `${name}.${field}`);
      if (!validated.split(' ').includes(field))
        assert.equal(at(json, 'errors.0.message'), 'is empty', `${name}.${field}`);
    }
  }
});

test('an empty string, list or map is refused over NATS before the handler runs, and by the client before it sends', async () => {
  const { context } = setup();

  for (const [name] of WRITES) {
    const operation = { ...(API.find((one) => one.name === name) ?? assert.fail(name)), run: () => assert.fail(name) };
    for (const query of SELECTORS[name]?.flatMap((field) =>
      ['', [''], {}, ...(['limits', 'subjects'].includes(field) ? [] : [[]])].map((empty) => ({ [field]: empty })),
    ) ?? []) {
      const request = { query, body: Buffer.from(JSON.stringify(query)), name: 'a', id: '' };
      const { body } = await dispatchRequest(context, 'nats', operation, request);

      assert.match(String(at(body, 'detail')), /is empty, so nothing was done/, name);
      assert.throws(() => serializeCall(name, query), /is empty, so nothing was done/, name);
    }
  }
});

test('a label without a name is refused, while reads and cursors may be empty', async () => {
  const { call, ok } = await workflowFixture({ a: {} });

  assert.equal((await call('POST', '/v1/runs/again?metadata[]=db')).status, 400);
  await ok('POST', '/v1/runs/again?job=a&cursor=');
  await ok('POST', '/v1/jobs/a/run');
  assert.equal(at(await ok('GET', '/v1/runs?job=&key=&state='), 'items.0.job'), 'a');
});

test('the client sends a date or a list from untyped code as a filter, instead of dropping it', () => {
  const query: object = { since: new Date(0), state: ['failed', 'missed'], job: undefined };

  assert.deepEqual(serializeCall('run-again', { query }).query, {
    since: '1970-01-01T00:00:00.000Z',
    state: 'failed,missed',
  });
});
