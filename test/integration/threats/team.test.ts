/** What a team's scoped operator token cannot do to the servers, limits, NATS subjects and queues that teams share. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type AnswerOf, connect } from 'carillon';
import { Cluster } from '../../helpers/cluster.ts';
import { carillon, type Reply } from '../../helpers/dev-node.ts';

const SHELL = { schedule: '@manually', command: 'true' };
const ON_DB = { role: 'db' };
const MAX_WAITING = 40;

let cluster: Cluster;
let token: string;

before(async () => {
  cluster = await Cluster.start({ agents: { a1: 'role=db' } });
  for (const name of ['db-main', 'web-main']) await cluster.call('PUT', `/v1/limits/${name}?units=1`);
  const scope = ['--jobs', 'db-*', '--limits', 'db-*', '--subjects', 'orders.*', '--max-waiting', String(MAX_WAITING)];
  token = (await cluster.anyServer.cli('token', 'create', 'db', '--role', 'operator', ...scope)).out.trim();
});

after(() => cluster.close());

function send(method: string, path: string, body?: unknown, bearer = token): Promise<Reply> {
  return cluster.anyServer.call(method, path, { body, headers: { authorization: `Bearer ${bearer}` } });
}

async function tokenWith(name: string, scope: object): Promise<string> {
  const body = { role: 'operator', jobs: 'db-*', ...scope };
  return String((await cluster.call('POST', `/v1/tokens/${name}`, { body, status: 201 })).body['token']);
}

function publisher(subject: string): object {
  return {
    schedule: '@manually',
    executor: 'nats',
    executor_config: { url: `127.0.0.1:${cluster.nats.port}`, subject },
  };
}

/** Tries every route that saves a job, on a job that had the fields in an earlier version. */
async function assertCannotSave(name: string, fields: object, message: RegExp, bearer = token): Promise<void> {
  const sendAsTeam = (method: string, path: string, body?: unknown) => send(method, path, body, bearer);
  const job = { name, ...fields };
  const earlierVersion = await cluster.call('PUT', `/v1/jobs/${name}`, { body: job, status: 201 });
  const current = await send('PUT', `/v1/jobs/${name}`, { name, ...SHELL, tags: ON_DB });
  const { modified_index: version } = current.body;
  assert.ok(current.status < 300, current.text);
  // An ephemeral stream job is invalid, and would be refused before its scope is checked.
  const ephemeral = !('nats_stream' in fields);

  const replies = [
    await sendAsTeam('POST', '/v1/jobs', job),
    await sendAsTeam('POST', '/v1/jobs?runoncreate', { ...job, name: `${name}-once`, ephemeral }),
    await sendAsTeam('PUT', `/v1/jobs/${name}`, job),
    await sendAsTeam('PATCH', '/v1/jobs', job),
    await sendAsTeam('PUT', `/v1/queues/${name}-queue`, fields),
    await sendAsTeam('PUT', '/v1/jobs', [job]),
    await sendAsTeam('POST', '/v1/plan', [job]),
    await sendAsTeam('POST', '/v1/apply', [{ ...job, modified_index: version }]),
    await sendAsTeam('POST', `/v1/jobs/${name}/versions/${earlierVersion.body['modified_index']}/restore`),
  ];

  for (const { text } of replies) assert.match(text, message);
  assert.equal((await send('POST', '/v1/restore', [job])).status, 403);
  assert.equal((await send('GET', `/v1/jobs/${name}`)).body['modified_index'], version);
}

test("`token list` and `whoami` show a token's allowed concurrency limits, NATS subjects and cap on waiting runs", async () => {
  const scope = /jobs db-\*, limit db-\*, subject orders\.\*, max waiting 40/;

  const list = await cluster.anyServer.cli('token', 'list');
  const whoami = await carillon(['whoami', '--url', cluster.anyServer.url], { CARILLON_TOKEN: token });

  assert.match(list.out, scope);
  assert.match(whoami.out, scope);
});

test("a team cannot give a job another team's concurrency limit", async () => {
  const limits = { 'db-main': 1, 'web-main': 1 };

  await assertCannotSave('db-limited', { ...SHELL, limits }, /limit web-main in job .*may use the limits db-\*/);

  assert.equal((await send('POST', '/v1/jobs', { name: 'db-own', ...SHELL, limits: { 'db-main': 1 } })).status, 201);
});

test("a team cannot change the command of a job that uses another team's concurrency limit", async () => {
  const job = { name: 'db-granted', ...SHELL, limits: { 'web-main': 1 } };
  await cluster.call('POST', '/v1/jobs', { body: job, status: 201 });

  const refused = [
    await send('POST', '/v1/jobs', { ...job, command: 'sleep 600' }),
    await send('POST', '/v1/jobs/db-granted/run', { command: 'sleep 600' }),
    await send('POST', '/v1/jobs/db-granted/run', { env: { PATH: '/tmp' } }),
  ];
  const asDefined = await send('POST', '/v1/jobs/db-granted/run', { payload: 'x' });

  for (const { text } of refused) assert.match(text, /may not access .*limit web-main/);
  assert.equal(asDefined.status, 200, asDefined.text);
});

test('a team cannot subscribe to subjects outside its scope', async () => {
  await assertCannotSave('db-listens', { ...SHELL, nats_subjects: ['orders.>'] }, /NATS subject orders\.> in job/);

  const inScopeReply = await send('POST', '/v1/jobs', { name: 'db-orders', ...SHELL, nats_subjects: ['orders.*'] });
  assert.equal(inScopeReply.status, 201, inScopeReply.text);
});

test('a team cannot consume subjects outside its scope from a JetStream stream', async () => {
  const job = { name: 'db-stream', ...SHELL, nats_stream: 'ORDERS', nats_subjects: ['orders.*'] };
  const defaultTokenReply = await cluster.call('POST', '/v1/tokens/streams', {
    body: { role: 'operator', jobs: 'db-*' },
    status: 201,
  });

  await assertCannotSave('db-all', { ...SHELL, nats_stream: 'ORDERS' }, /NATS subject > in job/);
  await assertCannotSave('db-post', { ...SHELL, nats_stream: 'MAIL', nats_subjects: ['mail.>'] }, /NATS subject mail/);

  assert.equal((await send('POST', '/v1/jobs', job)).status, 201);
  for (const change of [{ nats_stream: 'ARCHIVE' }, { nats_subjects: null }])
    assert.equal(
      (await send('POST', '/v1/jobs', { ...job, ...change }, String(defaultTokenReply.body['token']))).status,
      403,
    );
});

test('a team cannot publish to subjects outside its scope with the nats executor', async () => {
  const withSecrets = await tokenWith('secrets', { subjects: 'orders.*', secrets: '*' });

  await assertCannotSave('db-sends', publisher('mail.send'), /NATS subject mail\.send in job/);
  const bySecret = await send('POST', '/v1/jobs', { name: 'db-x', ...publisher(`orders.\${secret:x}`) }, withSecrets);

  assert.match(bySecret.text, /may not access NATS subject/);
  assert.equal((await send('POST', '/v1/jobs', { name: 'db-x', ...publisher('orders.paid') })).status, 201);
});

test('a token restricted to `none` may use no concurrency limit or subject, and a token without these options keeps the default permissions', async () => {
  const restrictedToken = await tokenWith('none', { limits: 'none', subjects: [] });
  const defaultTokenReply = await cluster.call('POST', '/v1/tokens/plain', {
    body: { role: 'operator', jobs: 'db-*' },
    status: 201,
  });
  const jobs = [{ ...SHELL, limits: { 'web-main': 1 } }, publisher('mail.send'), { ...SHELL, nats_subjects: ['a.b'] }];
  const statuses = (bearer: string) =>
    Promise.all(
      jobs.map(async (job, index) => (await send('POST', '/v1/jobs', { name: `db-${index}`, ...job }, bearer)).status),
    );

  assert.deepEqual(await statuses(restrictedToken), [403, 403, 403]);
  assert.deepEqual(await statuses(String(defaultTokenReply.body['token'])), [201, 201, 403]);
  assert.match(JSON.stringify(defaultTokenReply.headers), /may use any concurrency limit/);
});

test('a team cannot have the leader sign an HTTP request body of its choice', async () => {
  const { url } = cluster.anyServer;

  await assertCannotSave('db-signs', { ...SHELL, processors: { http: { url, payload: '{}' } } }, /may not set payload/);

  const defaultPayloadReply = await send('POST', '/v1/jobs', {
    name: 'db-signs',
    ...SHELL,
    processors: { http: { url } },
  });
  assert.equal(defaultPayloadReply.status, 201, defaultPayloadReply.text);
});

test('a token restricted by --nodes cannot use output processors to choose where the leader writes or connects', async () => {
  const bearer = await tokenWith('nodes', { nodes: ON_DB });
  const processorOptions = {
    http: { url: cluster.anyServer.url },
    files: { log_dir: 'logs' },
    syslog: { socket: 'socket' },
  };

  for (const [name, options] of Object.entries(processorOptions)) {
    const fields = { ...SHELL, tags: ON_DB, processors: { [name]: options } };
    await assertCannotSave(`db-${name}`, fields, /would take effect on the leader/, bearer);
  }
});

test("a team cannot use another team's job or secret as a trigger", async () => {
  await cluster.call('POST', '/v1/jobs', { body: { name: 'web-parent', ...SHELL }, status: 201 });

  for (const trigger of [{ after: ['web-parent'] }, { parent_job: 'web-parent' }, { webhook_secret: 'secret:web' }]) {
    const { text } = await send('POST', '/v1/jobs', { name: 'db-triggered', ...SHELL, ...trigger });
    assert.match(text, /may not access (job web-parent|secret web)/);
  }
});

test('a team cannot send a notification to a URL of its choice', async () => {
  const job = { name: 'db-notifies', ...SHELL, notify: { to: [cluster.anyServer.url] } };
  await send('POST', '/v1/jobs', job);

  const { out, error } = await carillon(['notification', 'test', '--job', job.name, '--url', cluster.anyServer.url], {
    CARILLON_TOKEN: token,
  });

  assert.match(out + error, /no receiver of this name/);
});

test("a team cannot read another team's history by reusing a job name", async () => {
  const bearer = await tokenWith('labelled', { labels: { team: 'db' } });
  const path = '/v1/jobs/db-reused';
  const create = (team: string) =>
    cluster.call('PUT', path, { body: { name: 'db-reused', ...SHELL, metadata: { team } }, status: 201 });
  const batches: unknown[] = [];
  for (const team of ['db', 'web']) {
    await create(team);
    const { body } = await cluster.call('POST', `${path}/runs`, { body: { runs: [{}] }, status: 202 });
    batches.push(body['batch']);
    await cluster.call('DELETE', path);
  }
  await create('db');
  await cluster.call('PUT', '/v1/limits/db-reused?units=1');

  const audit = await send('GET', '/v1/audit?job=db-reused&consistent=true', undefined, bearer);
  const found = await Promise.all(batches.map((id) => send('GET', `/v1/batches/${id}`, undefined, bearer)));

  assert.deepEqual(
    (audit.body as AnswerOf<'audit'>).items.map(({ operation }) => operation),
    ['put', 'delete', 'run-many', 'put'],
  );
  assert.deepEqual(
    found.map(({ status }) => status),
    [200, 403],
  );
});

test('a malformed token cannot get the role of unauthenticated requests', async () => {
  await cluster.untilAllServeNats();
  const overNats = async (malformedToken: string): Promise<void> => {
    const client = await connect(cluster.nats.url, { cluster: cluster.name, token: malformedToken });
    await client.start('db-missing').finally(() => client.close());
  };

  for (const malformedToken of [
    token.slice(0, -1),
    `${token}0`,
    `"${token}"`,
    `Bearer ${token}`,
    token.toUpperCase(),
  ]) {
    await assert.rejects(overNats(malformedToken), { code: 'unauthorized' });
    assert.equal((await send('GET', '/v1/jobs', undefined, malformedToken)).status, 401);
  }
  await assert.rejects(overNats(token.slice(1)), { code: 'unauthorized' });
});

test('a team cannot enqueue more than its cap, through any number of servers or over NATS', async () => {
  for (const name of ['db-mail', 'db-sms', 'web-mail']) await cluster.call('PUT', `/v1/queues/${name}`, { body: {} });
  await cluster.untilAllServeNats();
  const headers = { authorization: `Bearer ${token}` };
  const enqueue = [...cluster.servers.values()].flatMap((server) =>
    Array.from({ length: 10 }, (_, index) =>
      server.call('POST', `/v1/queues/${index % 2 === 0 ? 'db-mail' : 'db-sms'}/runs`, {
        headers,
        body: { runs: [{}, {}, {}] },
      }),
    ),
  );

  await Promise.all(enqueue);
  // A request may be refused early while others are in flight, so fill any room that is left.
  const overNats = await connect(cluster.nats.url, { cluster: cluster.name, token });
  const refusal = await overNats.startMany('db-mail', Array(MAX_WAITING).fill({})).catch((error: Error) => error);
  await overNats.close();
  const single = await cluster.call('POST', '/v1/jobs/db-sms/run?wait=false', { headers, status: 429 });

  const { items } = (await cluster.call('GET', '/v1/queues?consistent=true', { headers })).body as AnswerOf<'queues'>;
  assert.deepEqual(
    items.filter(({ waiting, executor }) => waiting > 0 && executor !== 'worker'),
    [],
    'an agent would drain these jobs',
  );
  assert.equal(
    items.reduce((sum, queue) => sum + queue.waiting, 0),
    MAX_WAITING,
  );
  assert.match(String(refusal), /reached its max_waiting of 40/);
  assert.equal(single.body['code'], 'overloaded');
  await cluster.call('POST', '/v1/jobs/web-mail/run?wait=false', { status: 202 });
});

test("a team that approves its step in another team's workflow run cannot read or change the rest of it", async () => {
  const jobs = [
    { name: 'web-build', ...SHELL, tags: ON_DB },
    { name: 'db-deploy', command: 'true', tags: ON_DB, after: ['web-build'], approve_within: '1h' },
  ];
  const approver = await tokenWith('approver', {});
  await cluster.call('PUT', '/v1/jobs', { body: jobs });
  await cluster.call('POST', '/v1/jobs/web-build/run?wait=true');
  const sendAsTeam = (method: string, path: string) => send(method, path, undefined, approver);
  const listed = await sendAsTeam('GET', '/v1/workflows?job=db-deploy&steps=true&consistent=true');
  const path = `/v1/workflows/${(listed.body as AnswerOf<'workflows'>).items[0]?.id}`;

  const replies = [
    listed,
    await sendAsTeam('POST', `${path}/cancel`),
    await sendAsTeam('POST', `${path}/retry?from=db-deploy`),
    await sendAsTeam('POST', `${path}/mark?step=db-deploy&as=skipped`),
    await sendAsTeam('POST', `${path}/mark?step=db-deploy&as=approved`),
    await sendAsTeam('GET', `${path}?wait=30s`),
    await sendAsTeam('GET', '/v1/audit?job=db-deploy&operation=workflow-mark'),
  ];

  assert.deepEqual(
    replies.map(({ status }) => status),
    [200, 403, 403, 403, 200, 200, 200],
  );
  for (const { text } of replies) assert.doesNotMatch(text, /web-build/);
});
