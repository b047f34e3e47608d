/** Webhook deliveries in the formats of real senders: signatures, events, inputs, and the record of rejections. */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { attemptEnvironment } from '../../../src/executors/hosts/system-environment.ts';
import { readVariables } from '../../../src/jobs/values/variables.ts';
import { signedPost } from '../../../src/messages/webhook-signature.ts';
import { test } from '../../helpers/slow.ts';
import { MINUTE_MS } from '../../scheduler/machine.ts';
import {
  BEARER,
  FUNCTION,
  githubHeaders,
  hmacHex,
  INPUTS,
  inputOf,
  REFERENCE,
  SECRET,
  webhookFixture,
} from '../webhook-job.ts';

test('a webhook `ping` event starts no run unless the job subscribes to it', async () => {
  const [hook, optedIn] = [webhookFixture({ webhookEvents: ['*'] }), webhookFixture({ webhookEvents: ['ping'] })];

  const replies = [
    await webhookFixture().deliver('{}', githubHeaders('ping', '{}')),
    await hook.deliver('{}', githubHeaders('ping', '{}')),
  ];

  for (const { status, run } of replies) assert.deepEqual([status, run], [200, '']);
  assert.match((await hook.why()).answer, /a webhook delivery of the event ping was ignored at /);
  assert.equal((await optedIn.deliver('{}', githubHeaders('ping', '{}'))).status, 202);
  assert.equal((await hook.deliver('{}', githubHeaders('ping', 'other'))).status, 404);
});

test('`job why` notes when it describes only some of the recorded deliveries', async () => {
  const hook = webhookFixture({ webhookEvents: ['push'] });

  for (const event of ['issues', 'fork', 'star']) await hook.deliver('{}', githubHeaders(event, '{}'));
  assert.doesNotMatch((await hook.why()).answer, /refused_deliveries/);
  await hook.deliver('{}', githubHeaders('watch', '{}'));

  assert.match((await hook.why()).answer, /; refused_deliveries in the JSON response lists all 4 reasons and events/);
});

test('`webhook_events` selects which events start a run, and the run receives the event name', async () => {
  const hook = webhookFixture({ webhookEvents: ['push hook', 'pull_*'] });
  const gitlab = (event: string) => ({ 'x-gitlab-token': SECRET, 'x-gitlab-event': event });

  const accepted = [
    await hook.deliver('', gitlab('Push Hook')),
    await hook.deliver('{}', githubHeaders('pull_request', '{}')),
  ];
  const ignored = [await hook.deliver('', gitlab('Tag Push Hook')), await hook.deliver('{}')];

  assert.deepEqual(
    accepted.map(({ run }) => attemptEnvironment(hook.start(run))['CARILLON_EVENT']),
    ['Push Hook', 'pull_request'],
  );
  assert.deepEqual(
    ignored.map(({ ignored }) => ignored),
    [
      'its event is not in webhook_events (push hook, pull_*): add "Tag Push Hook" to accept it',
      'it has no event name, and the job has webhook_events',
    ],
  );
});

for (const [pattern, expected] of [
  ['push', 'Push Hook'],
  ['push*', 'Push Hook'],
  ['tag_push', 'Tag Push Hook'],
  ['Tag Push', 'Tag Push Hook'],
  ['merge_*', 'Merge Request Hook'],
  ['issue', 'Issue Hook'],
] as const) {
  test(`${pattern} in webhook_events selects only GitLab's ${expected}`, async () => {
    const hook = webhookFixture({ webhookEvents: [pattern] });

    const startedEvents: unknown[] = [];
    for (const event of ['Push Hook', 'Tag Push Hook', 'Merge Request Hook', 'Issue Hook', 'Confidential Issue Hook']) {
      const { status, run } = await hook.deliver('{}', { 'x-gitlab-token': SECRET, 'x-gitlab-event': event });
      if (status !== 200) startedEvents.push(attemptEnvironment(hook.start(run))['CARILLON_EVENT']);
    }

    assert.deepEqual(startedEvents, [expected]);
    assert.match((await hook.why()).answer, /is not in webhook_events \(.+?\): add "[\w ]+ Hook" to accept it/);
  });
}

test("the JSON payload is extracted from form-encoded GitHub and Gitea deliveries, while other senders' forms stay text", async () => {
  const hook = webhookFixture();
  const json = '{"message":"a+b & c=ü 100%"}';
  const form = new URLSearchParams({ payload: json }).toString();
  const type = { 'content-type': 'application/x-www-form-urlencoded' };
  const senders = [
    githubHeaders('push', form),
    githubHeaders('push', json),
    { 'x-gitea-event': 'push', 'x-gitea-signature': hmacHex(json) },
    BEARER,
  ];

  const payloads: string[] = [];
  for (const headers of senders) payloads.push(hook.stdin((await hook.deliver(form, { ...type, ...headers })).run));

  assert.deepEqual(payloads, [json, json, json, form]);
});

test('a webhook signed by Carillon itself is accepted only with a current timestamp, and a redelivery is deduplicated', async () => {
  for (const secret of [SECRET, 'whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw']) {
    const hook = webhookFixture({ webhookSecret: secret });
    const send = (id: string, body: string, ageMs = 0, tamper = '') => {
      const options = { url: () => '', method: 'POST', headers: [], payload: null };
      const post = signedPost(options as never, {} as never, () => body, {
        id,
        atMs: hook.machine.nowMs - ageMs,
        secret,
      });
      return hook.deliver(body + tamper, Object.fromEntries(post.headers));
    };

    const first = await send('m1', '{"happening":"failed","may_be_repeated":false}');
    const resent = await send('m1', '{"happening":"failed","may_be_repeated":true}');
    const refused = [
      await send('m2', '{}', 0, ' '),
      await send('m3', '{}', -6 * MINUTE_MS),
      await send('m4', '{}', 6 * MINUTE_MS),
    ];

    assert.deepEqual([hook.start(first.run).event, resent.run, resent.repeated], ['failed', first.run, true]);
    assert.deepEqual(
      refused.map(({ status }) => status),
      [404, 404, 404],
    );
    assert.match((await hook.why()).answer, /3 webhook deliveries were refused.*timestamp is more than 5 minutes/);
  }
});

test("one valid Standard Webhooks signature among several is enough, including with Svix's header names", async () => {
  const hook = webhookFixture();
  const [body, seconds] = ['{"type":"invoice.paid\\u0000"}', String(hook.machine.nowMs / 1_000)];
  const signature = createHmac('sha256', SECRET).update(`m1.${seconds}.${body}`).digest('base64');

  const { run } = await hook.deliver(body, {
    'svix-id': 'm1',
    'svix-timestamp': seconds,
    'svix-signature': `v1,b2xk v1,${signature}`,
  });

  assert.equal(hook.start(run).event, 'invoice.paid');
});

test('query parameters fill inputs, as literal text, with small and large bodies', async () => {
  const [shellJob, functionJob] = [webhookFixture({ inputs: INPUTS }), webhookFixture({ ...FUNCTION, inputs: INPUTS })];
  for (const text of ['', 'x'.repeat(70_000)]) {
    const body = JSON.stringify({ text, note: 'from the body' });
    const path = 'deploy?note=secret:db&source=ci';

    const [shellDelivery, functionDelivery] = [
      await shellJob.deliver(body, BEARER, path),
      await functionJob.deliver(body, BEARER, path),
    ];

    assert.match(String(shellJob.start(shellDelivery.run).config['env']), /note\W+secret:db/);
    assert.deepEqual(JSON.parse(inputOf(functionJob.start(functionDelivery.run))), {
      env: 'staging',
      text,
      note: 'secret:db',
    });
    assert.equal(shellDelivery.warning, 'unknown query fields were ignored: source');
  }
});

test('a webhook query parameter is never resolved as a secret reference', { slow: true }, async () => {
  for (const note of ['secret:db', ' secret:db', 'a,env=secret:db', REFERENCE, `$${REFERENCE}`, '["secret:db"]']) {
    const hook = webhookFixture({ inputs: INPUTS });

    const { run } = await hook.deliver('', BEARER, `deploy?${new URLSearchParams({ note })}`);

    assert.deepEqual(readVariables(String(hook.start(run).config['env'])), { env: 'staging', note });
  }
});

test('a delivery is rejected if a query parameter is not a valid value for its job input', async () => {
  const hook = webhookFixture({ ...FUNCTION, inputs: INPUTS, webhookInputs: ['env'] });
  const cases = [
    ['env=live', BEARER, /inputs\.env.*staging, prod/],
    ['ENV=prod', BEARER, /did you mean env/],
    ['environment=prod', BEARER, /did you mean env/],
    ['env=prod&env=staging', BEARER, /more than once/],
    ['note=x', githubHeaders('push', '{}'), /not covered by the signature.*webhook_inputs/],
  ] as const;

  for (const [query, headers, detail] of cases) {
    const reply = await hook.deliver('{}', headers, `deploy?${query}`);
    assert.equal(reply.status, 400, query);
    assert.match(String(reply.detail), detail);
  }
  assert.match(String((await hook.deliver('text', BEARER, 'deploy?env=prod')).detail), /not a JSON object/);
  assert.equal((await hook.deliver('{}', githubHeaders('push', '{}'), 'deploy?env=prod')).status, 202);
});

for (const [cause, fields, status] of [
  ['a wrong secret', { webhookSecret: 'another-long-text' }, 404],
  ['a disabled job', { disabled: true }, 404],
  ['an overlap', { concurrency: 'forbid' }, 409],
  ['a full backlog', { maxBacklog: 1 }, 429],
] as const)
  test(`a delivery that was refused for ${cause} runs once when it is delivered again with its ID`, async () => {
    const hook = webhookFixture();
    const send = () => hook.deliver('order', { ...githubHeaders('push', 'order'), 'x-github-delivery': 'd7' });
    await hook.deliver('earlier');
    hook.put(fields);
    assert.equal((await send()).status, status);
    assert.equal((await hook.why()).refused_deliveries?.length, 1);

    hook.put({});
    const [second, third] = [await send(), await send()];

    assert.deepEqual([second.status, second.repeated, third.run], [202, undefined, second.run]);
    assert.equal(hook.stdin(second.run), 'order');
  });

test('deliveries with different inputs are neither deduplicated nor combined into one run', async () => {
  const hook = webhookFixture({ inputs: INPUTS, gatherMs: 30_000 });
  const send = async (id: string, query: string) =>
    (await hook.deliver(id, { ...BEARER, 'x-github-delivery': id }, `deploy?${query}`)).run;

  const runs = [
    await send('1', 'env=prod'),
    await send('1', 'env=staging'),
    await send('2', ''),
    await send('3', 'env=prod'),
  ];

  assert.deepEqual([new Set(runs).size, runs[3]], [3, runs[0]]);
});

test('a flood of unauthenticated deliveries writes only two log entries, and evicts no other record of a rejected delivery', {
  slow: true,
}, async () => {
  const hook = webhookFixture({ disabled: true });
  await hook.deliver('{}', githubHeaders('push', '{}'));
  await hook.why();
  const entries = hook.machine.log.length;

  for (let count = 0; count < 200; count += 1) {
    await hook.deliver('{}', githubHeaders(`event-${count}`, 'other'), count % 2 === 0 ? 'deploy' : `job-${count}`);
    hook.machine.clock.advance(1);
  }
  const { refused_deliveries: records = [] } = await hook.why();

  assert.ok(hook.machine.log.length - entries <= 2);
  assert.deepEqual(
    records.map(({ reason, event, count, message }) => [reason, event, count, message]),
    [
      ['unauthorized', undefined, 100, 'its signature does not match webhook_secret'],
      ['not-found', 'push', 1, "job 'deploy' is disabled: enable it first"],
    ],
  );
});

test('a job keeps its ten latest records of rejected deliveries for a week', async () => {
  const hook = webhookFixture({ webhookEvents: ['push'] });
  for (let count = 0; count < 15; count += 1) await hook.deliver('{}', githubHeaders(`event-${count}`, '{}'));

  const retainedEvents = (await hook.why()).refused_deliveries?.map(({ event }) => event);
  hook.machine.clock.advance(7 * 24 * 60 * MINUTE_MS);

  assert.deepEqual([retainedEvents?.length, retainedEvents?.[0]], [10, 'event-14']);
  assert.equal((await hook.why()).refused_deliveries, undefined);
});
