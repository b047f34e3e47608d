/** Counts and times the messages of large incidents, on real processes and the real clock. It takes about 35 minutes. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { MINUTE_MS } from '../../src/base/time-units.ts';
import { connect } from '../../src/client/connect.ts';
import { Cluster } from '../helpers/cluster.ts';
import { type DevNode, type Reply, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { assertNoGaps, describeFires, firstSecondMs, readFires } from '../helpers/fires.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';

const OUTAGE_MS = 20 * MINUTE_MS;
/** A minute until the next run, five quiet minutes, and a margin. */
const RESOLVED_WITHIN_MS = 8 * MINUTE_MS;
const MESSAGES_MAX = 6;
/** Slack splits a longer text into several messages. */
const SLACK_CHARACTERS_MAX = 4_000;
const REFUSED = 'echo db1: connection refused >&2; exit 1';
const ENDED = /Resolved|Closed|recovered/;

describe('an outage of 20 minutes, with one default Slack receiver', { concurrency: true }, () => {
  test('a revoked API key is reported within a minute, despite 1% bad payloads', async (t) => {
    const node = await startDevNode();
    const slack = await addSlack(t, node, 'queue');
    const queue = await (await connect(node.url)).queue<number>('mail', { retries: 0 });
    let [isRevoked, isOver] = [false, false];
    const send = (payload: number): void => {
      if (isRevoked) throw new Error('the API key is revoked');
      if (payload % 100 === 0) throw new Error('invalid address');
    };
    const worker = queue.work(send, { logErrors: false });
    const producing = (async () => {
      for (let payload = 98; !isOver; payload += 1) await Promise.all([queue.enqueue(payload), pause(800)]);
    })();
    t.after(async () => {
      isOver = true;
      await producing.finally(() => worker.close());
      await node.stop();
    });
    await Promise.all([slack.expect(/invalid address/, MINUTE_MS), pause(1.5 * MINUTE_MS)]);

    isRevoked = true;
    await Promise.all([slack.expect(/mail has been failing.*revoked/, MINUTE_MS), pause(OUTAGE_MS)]);
    assert.doesNotMatch(slack.texts.join('\n'), /recovered/);
    isRevoked = false;

    await slack.expect(/(Resolved|Closed).*revoked/, RESOLVED_WITHIN_MS);
    assert.ok(slack.texts.length <= MESSAGES_MAX);
  });

  test('300 jobs without their database cause at most 6 messages, and delay no other failure', async (t) => {
    const node = await startDevNode();
    t.after(() => node.stop());
    const repaired = join(await temporaryDirectory(), 'repaired');
    const slack = await addSlack(t, node, 'database');
    await ok(node, '/v1/jobs', { name: 'payroll', schedule: '@manually', command: 'echo no ledger >&2; exit 3' });
    await putJobs(node, 300, (index) => ({ command: `test -e ${repaired} || { ${REFUSED}; }`, ...minutely(index) }));
    const outage = pause(OUTAGE_MS);

    await slack.expect(/been failing.*refused/i, MINUTE_MS);
    await pause(2 * MINUTE_MS);
    await Promise.all([slack.expect(/payroll has been failing/, MINUTE_MS), ok(node, '/v1/jobs/payroll/run')]);
    await outage;
    assert.match(slack.texts.join('\n'), /300 jobs have been failing/);
    assert.doesNotMatch(slack.texts.join('\n'), ENDED);
    await writeFile(repaired, '');

    await slack.expect(/Resolved: 300 jobs have recovered/, RESOLVED_WITHIN_MS);
    assert.ok(slack.texts.length <= MESSAGES_MAX);
  });

  test('a dead agent with 200 jobs causes at most 6 messages, which name it', async (t) => {
    const cluster = await Cluster.start({ servers: 1, agents: { batch7: 'role=reports' } });
    const service = await startWebReceiver();
    t.after(() => cluster.close().then(() => service.close()));
    const slack = await addSlack(t, cluster.anyServer, 'agent');
    const job = { ...httpJob(service.url), tags: { role: 'reports' } };
    await putJobs(cluster.anyServer, 200, (index) => ({ ...job, ...minutely(index) }));
    await pause(15_000);
    assert.ok(service.requests.length > 0);

    await cluster.stop('batch7', 'SIGKILL');
    await Promise.all([slack.expect(/batch7/, 3 * MINUTE_MS), pause(OUTAGE_MS)]);
    assert.doesNotMatch(slack.texts.join('\n'), ENDED);
    await cluster.startAgent('batch7');

    await slack.expect(/Resolved.*200 jobs/, RESOLVED_WITHIN_MS);
    assert.ok(slack.texts.length <= MESSAGES_MAX);
    for (const text of slack.texts) assert.match(text, /batch7/);
    assert.doesNotMatch(slack.texts.at(-1) ?? '', /open incident/);
  });
});

test("with 10,000 failing jobs, messages fit Slack's limits, and a job due every second misses no time", async (t) => {
  const node = await startDevNode();
  const service = await startWebReceiver();
  t.after(() => node.stop().then(() => service.close()));
  const slack = await addSlack(t, node, '10,000 jobs');
  // A bare exit code is no shared cause, so every fifth job has an incident of its own.
  await putJobs(node, 10_000, (index) => ({ schedule: '@manually', command: index % 5 ? REFUSED : 'false' }));
  const tick = await ok(node, '/v1/jobs', { name: 'tick', schedule: '* * * * * *', ...httpJob(service.url) });

  await forEachIndex(10_000, (index) => ok(node, `/v1/jobs/report-${index}/run`));
  await pause(1.5 * MINUTE_MS);

  const lastMs = Date.now() - 5_000;
  const fires = await readFires(node, 'tick');
  const latenessMs = Math.max(...fires.map((fire) => fire.lateness_ms ?? 0));
  console.log(`tick: ${describeFires(fires)}, at most ${latenessMs} ms late`);
  assertNoGaps(fires, firstSecondMs(tick.body), lastMs);
  assert.equal(describeFires(fires), `ran×${fires.length}`);
  assert.match(slack.texts.join('\n'), /jobs have been failing.*refused/i);
  assert.match(slack.texts.at(-1) ?? '', /2,001 open incidents/);
  for (const text of slack.texts) assert.ok(text.length <= SLACK_CHARACTERS_MAX, `${text.length} characters`);
});

interface Slack {
  readonly texts: readonly string[];
  /** Waits for a new message that matches, and prints its delay. */
  expect(pattern: RegExp, withinMs: number): Promise<void>;
}

async function addSlack(t: TestContext, node: DevNode, label: string): Promise<Slack> {
  const startMs = performance.now();
  const secondsSince = (ms: number): number => Math.round((performance.now() - ms) / 1_000);
  const texts: string[] = [];
  const receiver = await startWebReceiver(({ body }) => {
    const { text } = JSON.parse(body) as { text: string };
    texts.push(text);
    console.log(
      `${label}: message ${texts.length} at ${secondsSince(startMs)} s, ${text.length} characters\n${text}\n`,
    );
    return [200, 'ok'];
  });
  t.after(() => receiver.close());
  const stored = await node.call('PUT', '/v1/receivers/ops', { body: { type: 'slack', url: receiver.url } });
  assert.ok(stored.status < 300, stored.text);
  return {
    texts,
    async expect(pattern, withinMs) {
      const [known, fromMs] = [texts.length, performance.now()];
      while (!texts.slice(known).some((text) => pattern.test(text))) {
        assert.ok(performance.now() - fromMs < withinMs, `no message matched ${pattern} within ${withinMs} ms`);
        await pause(250);
      }
      console.log(`${label}: ${pattern} took ${secondsSince(fromMs)} s`);
    },
  };
}

function httpJob(url: string): object {
  return { executor: 'http', executor_config: { method: 'GET', url, expectCode: '200' } };
}

/** Spreads the jobs over the minute, so that an incident gains its victims gradually. */
function minutely(index: number): object {
  return { schedule: `${(index % 6) * 10} * * * * *` };
}

function putJobs(node: DevNode, count: number, fieldsOf: (index: number) => object): Promise<void> {
  return forEachIndex(count, (index) => ok(node, '/v1/jobs', { name: `report-${index}`, ...fieldsOf(index) }));
}

async function forEachIndex(count: number, action: (index: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) await action(next++);
  };
  await Promise.all(Array.from({ length: 24 }, work));
}

async function ok(node: DevNode, path: string, body?: object): Promise<Reply> {
  const reply = await node.call('POST', path, body && { body });
  assert.ok(reply.status < 300, reply.text);
  return reply;
}
