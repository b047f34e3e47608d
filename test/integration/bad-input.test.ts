/** Each transport rejects malformed input with an explanation, and stores nothing. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { connect, type NatsConnection } from 'nats';
import { carillon, type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { type NatsServer, startNatsServer } from '../helpers/nats-server.ts';

const MIB = 1024 * 1024;
/** A round sends ten megabytes in one body, and more than a hundred small ones ten times. */
const STABLE_ROUNDS = 4;
const ROUNDS_MAX = 40;

interface Case {
  readonly title: string;
  /** Fields to merge into a valid job, or a whole body as text. */
  readonly job: Readonly<Record<string, unknown>> | string;
  /** Null if the whole body is invalid. */
  readonly field: string | null;
  readonly status?: number;
}

const VALID_JOB = { name: 'bad', schedule: '@every 1h', command: 'true' };

const CASES: readonly Case[] = [
  { title: 'a name with capitals', job: { name: 'Bad Job' }, field: 'name' },
  { title: 'a missing name', job: { name: undefined }, field: 'name' },
  { title: 'a name of 256 bytes', job: { name: 'b'.repeat(256) }, field: 'name' },
  { title: 'a minute of 61', job: { schedule: '61 * * * *' }, field: 'schedule' },
  { title: 'an ambiguous schedule in words', job: { schedule: 'twice a day' }, field: 'schedule' },
  { title: 'an interval below a second', job: { schedule: '@every 10ms' }, field: 'schedule' },
  { title: 'an unknown time zone', job: { timezone: 'Mars/Olympus' }, field: 'timezone' },
  { title: 'a tag with a count of 0', job: { tags: { role: 'web:0' } }, field: 'tags.role' },
  { title: 'tags that are a list', job: { tags: ['web'] }, field: 'tags' },
  { title: 'a tag that is a number', job: { tags: { role: 1 } }, field: 'tags.role' },
  { title: 'a schedule that is a number', job: { schedule: 5 }, field: 'schedule' },
  { title: 'retries as text', job: { retries: '3' }, field: 'retries' },
  { title: 'retries below 0', job: { retries: -1 }, field: 'retries' },
  { title: 'an unknown concurrency policy', job: { concurrency: 'maybe' }, field: 'concurrency' },
  { title: 'an unknown executor', job: { command: undefined, executor: 'ftp' }, field: 'executor' },
  { title: 'a command with a non-shell executor', job: { executor: 'http' }, field: 'executor' },
  { title: 'an unclosed quote', job: shellJob({ command: "echo 'open" }), field: 'executor_config.command' },
  { title: 'a payload that is not base64', job: shellJob({ payload: '?' }), field: 'executor_config.payload' },
  { title: 'a Go-only regular expression', job: httpJob({ expectBody: '\\Aok' }), field: 'executor_config.expectBody' },
  { title: 'a range of status codes', job: httpJob({ expectCode: '200-299' }), field: 'executor_config.expectCode' },
  { title: 'a parent that is the job itself', job: { schedule: undefined, parent_job: 'bad' }, field: 'parent_job' },
  { title: 'a negative keep_runs', job: { keep_runs: -5 }, field: 'keep_runs' },
  { title: 'an invalid expires_at', job: { expires_at: 'tomorrow' }, field: 'expires_at' },
  { title: 'a __proto__ key', job: '{"name":"bad","schedule":"@hourly","__proto__":{"x":1}}', field: '__proto__' },
  {
    title: 'a __proto__ key in metadata',
    job: '{"name":"bad","schedule":"@hourly","metadata":{"__proto__":"x"}}',
    field: 'metadata.__proto__',
  },
  { title: 'broken JSON', job: '{"name":"bad"', field: null },
  { title: 'no JSON at all', job: 'name: bad', field: null },
  { title: 'an empty body', job: '', field: null },
  { title: 'a list', job: '[]', field: null },
  { title: 'a JSON string', job: '"bad"', field: null },
  { title: 'null', job: 'null', field: null },
  {
    title: 'nesting of 100,000 levels',
    job: `{"name":"bad","metadata":${'['.repeat(100_000)}${']'.repeat(100_000)}}`,
    field: null,
  },
  { title: 'ten megabytes', job: { owner: 'o'.repeat(10 * MIB) }, field: null, status: 413 },
  { title: 'ten megabytes of brackets', job: '['.repeat(10 * MIB), field: null, status: 413 },
];

function shellJob(options: Readonly<Record<string, string>>) {
  return { command: undefined, executor: 'shell', executor_config: { command: 'true', ...options } };
}

function httpJob(options: Readonly<Record<string, string>>) {
  const config = { method: 'GET', url: 'http://127.0.0.1:1/', ...options };
  return { command: undefined, executor: 'http', executor_config: config };
}

describe('bad input', () => {
  let nats: NatsServer;
  let node: DevNode;
  let client: NatsConnection;
  before(async () => {
    nats = await startNatsServer({ config: `max_payload: ${16 * MIB}` });
    node = await startDevNode({ args: ['--nats-url', nats.url] });
    client = await connect({ servers: `127.0.0.1:${nats.port}`, token: nats.token });
    await until('the node responds over NATS', async () => {
      const { text } = await node.call('GET', '/metrics');
      return /^carillon_nats_connected\{connection="api"\} 1$/m.test(text) ? true : undefined;
    });
  });
  after(async () => {
    await client.close();
    await node.stop('SIGKILL');
    await nats.stop();
  });

  for (const { title, job, field, status = 400 } of CASES) {
    test(`${title} is rejected with the same error over HTTP and NATS`, async () => {
      const body = typeof job === 'string' ? job : JSON.stringify({ ...VALID_JOB, ...job });

      const http = await node.call('POST', '/v1/jobs', { body });
      const reply = await client.request('carillon.dev.api.job.put', body, { timeout: 20_000 });
      const stored = await node.call('GET', '/v1/jobs');

      assert.equal(http.status, status, http.text);
      assert.match(String(http.headers['content-type']), /^application\/problem\+json/);
      assert.equal(reply.headers?.get('Nats-Service-Error-Code'), String(status), reply.string());
      assert.notEqual(reply.headers?.get('Nats-Service-Error') ?? '', '');
      for (const problem of [http.body, reply.json<Record<string, unknown>>()]) assertProblem(problem, status, field);
      assert.deepEqual(stored.items, []);
    });
  }

  test('an unknown job field is refused over HTTP and NATS, and by the CLI', async () => {
    const job = { ...VALID_JOB, name: 'unknown-field', colour: 'red' };
    const file = join(await temporaryDirectory(), 'job.json');
    await writeFile(file, JSON.stringify({ ...job, name: 'unknown-field-cli' }));

    const http = await node.call('POST', '/v1/jobs', { body: job });
    const reply = await client.request('carillon.dev.api.job.put', JSON.stringify(job), { timeout: 20_000 });
    const cli = await node.cli('job', 'put', file);
    const refused = await node.call('GET', '/v1/jobs/unknown-field-cli');

    assert.equal(http.status, 400);
    assert.match(http.text, /colour: is not a field of a job/);
    assert.match(reply.headers?.get('Nats-Service-Error') ?? '', /colour: is not a field of a job/);
    assert.equal(cli.code, 125);
    assert.match(cli.error, /colour/);
    assert.equal(refused.status, 404);
  });

  test('the CLI exits with 125 and a one-line error, over either transport', async () => {
    const put = ['job', 'put', '--name', 'bad', '--command', 'true'];
    const transports = [{ CARILLON_URL: node.url }, { CARILLON_URL: nats.url }];
    const cases: readonly (readonly [readonly string[], RegExp])[] = [
      [[...put, '--schedule', '61 * * * *'], /schedule.*61.*0.*59/],
      [[...put, '--schedule', '@hourly', '--timezone', 'Mars/Olympus'], /timezone.*Mars\/Olympus/],
      [['job', 'get', 'nobody'], /nobody/],
    ];

    const results = await Promise.all(
      transports.map(async (environment) => {
        const list = [];
        for (const [args, message] of cases) list.push({ ended: await carillon(args, environment), message });
        return list;
      }),
    );
    const broken = await carillon(['job', 'put', '-'], { CARILLON_URL: node.url }, '{"name":');
    const flag = await carillon(['job', 'put', '--colour', 'red'], { CARILLON_URL: node.url });
    const unreachable = await carillon(['job', 'list'], { CARILLON_URL: 'http://127.0.0.1:1' });

    const all = [...results.flat(), { ended: broken, message: /not JSON/ }, { ended: flag, message: /unknown option/ }];
    for (const { ended, message } of [...all, { ended: unreachable, message: /nothing listens there/ }]) {
      assert.match(ended.error, message);
      assert.doesNotMatch(ended.error, /^\s+at /m);
      assert.deepEqual([ended.code, ended.out], [125, ''], ended.error);
    }
  });

  test('invalid queries and paths give 4xx', async () => {
    await node.call('POST', '/v1/jobs', { body: { ...VALID_JOB, name: 'asked' } });

    const paths = [
      '/v1/jobs?_start=-1',
      '/v1/jobs/asked/fires?from=noon',
      '/v1/jobs/asked/fires?limit=0',
      '/v1/jobs/asked/fires?limit=1001',
      '/v1/jobs/asked/executions?output_size_limit=x',
      '/v1/jobs/%ff',
      '/v1/jobs/__proto__',
      '/v1/jobs/asked/runs/constructor',
      '/v1/nothing',
    ];
    const replies = await Promise.all(paths.map((path) => node.call('GET', path)));
    const timeout = await node.call('POST', '/v1/jobs/asked/run?timeout=soon');
    await node.call('DELETE', '/v1/jobs/asked');

    for (const [index, reply] of [...replies, timeout].entries()) {
      assert.ok(reply.status === 400 || reply.status === 404, `${paths[index]}: ${reply.status} ${reply.text}`);
      assert.equal(reply.body['status'], reply.status);
    }
  });

  test("a node's memory levels off under repeated invalid bodies of up to ten megabytes", async () => {
    const bodies = CASES.map(({ job }) => (typeof job === 'string' ? job : JSON.stringify({ ...VALID_JOB, ...job })));
    const small = bodies.filter((body) => body.length < MIB);
    const large = bodies.filter((body) => body.length >= MIB);
    const round = async () => {
      for (let count = 0; count < 10; count += 1) {
        await Promise.all(small.map((body) => node.call('POST', '/v1/jobs', { body })));
      }
      for (const body of large) await node.call('POST', '/v1/jobs', { body });
    };
    // V8 grows its heap up to a point, whereas a leak would grow with each round.
    const residentSizes: number[] = [];
    const grownBytes = () => (residentSizes.at(-1) ?? 0) - (residentSizes.at(-STABLE_ROUNDS) ?? 0);
    while (residentSizes.length < STABLE_ROUNDS || (grownBytes() > 8 * MIB && residentSizes.length < ROUNDS_MAX)) {
      await round();
      residentSizes.push(await residentBytes(node.pid));
    }
    const stored = await node.call('GET', '/v1/jobs');
    const metrics = await node.call('GET', '/metrics');

    assert.ok(grownBytes() <= 8 * MIB, `after each round: ${residentSizes.join(', ')} bytes`);
    assert.deepEqual(stored.items, []);
    assert.doesNotMatch(metrics.text, /carillon_requests_total\{[^}]*status="5/);
  });
});

function assertProblem(problem: Readonly<Record<string, unknown>>, status: number, field: string | null): void {
  const { status: actualStatus, detail, errors } = problem;
  assert.equal(actualStatus, status);
  assert.ok(typeof detail === 'string' && detail.length > 0 && detail.length <= 1_001);
  if (field === null) return;
  const fieldErrors = errors as { field: string; value: unknown; allowed: string; message: string }[];
  const error = fieldErrors.find((candidate) => candidate.field === field);
  assert.ok(error !== undefined, `${field} is named in ${JSON.stringify(problem)}`);
  assert.ok('value' in error && error.allowed.length > 0 && error.message.length > 0, JSON.stringify(error));
}

async function residentBytes(pid: number): Promise<number> {
  return 4_096 * Number((await readFile(`/proc/${pid}/statm`, 'utf8')).split(' ')[1]);
}
