/** Sends generated JSON texts through each transport of the latest release and of this build. A worker echoes its input. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { jetstreamManager } from '@nats-io/jetstream';
import { connect } from 'nats';
import { WebSocket } from 'ws';
import { membersOf, partsOf } from '../../src/base/json/json-parts.ts';
import { isJson } from '../../src/base/text/decode.ts';
import { type DevNodeOptions, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { jsonTexts } from '../helpers/json-texts.ts';
import { hasSubscriber, startNatsServer } from '../helpers/nats-server.ts';
import { releasedMain } from '../helpers/released-build.ts';
import { fc } from '../helpers/seed.ts';
import { casesBySize } from '../helpers/size.ts';
import { TIMEOUT_MS } from './server.ts';

const SECRET = 'a-secret-for-the-webhook';
/** Short, long and stored payloads take different paths. */
const PADDINGS = [0, 300, 0, 300, 0, 300, 70_000];
const TEXTS = (await fc.sample(jsonTexts, { numRuns: casesBySize(42) })).map((text, at) => {
  const padding = PADDINGS[at % PADDINGS.length];
  return padding ? `["${'x'.repeat(padding)}",${text}]` : text;
});

/** The release rewords the parser's message, and this build passes it on. */
const withoutSyntaxError = (detail?: string) => detail?.replace(/(is not JSON): .*/s, '$1');
const listOf = (texts: readonly string[]): string => `"runs":[${texts.map((text) => `{"payload":${text}}`)}]`;
const post = async (url: string, body: string, headers = {}): Promise<string> =>
  (await fetch(url, { method: 'POST', body, headers })).text();

/** Returns each run's input and result, or the refusal, by transport and text. */
async function outcomesOn(context: TestContext, command: DevNodeOptions['command'], flags: readonly string[]) {
  const nats = await startNatsServer({ config: `jetstream { store_dir: "${await temporaryDirectory()}" }` });
  const node = await startDevNode({ args: ['--nats-url', nats.url, ...flags], ...(command && { command }) });
  const client = await connect({ port: nats.port, token: nats.token });
  context.after(async () => {
    await Promise.all([node.stop('SIGKILL'), client.close()]);
    await nats.stop();
  });
  const manager = await jetstreamManager(client);
  await manager.streams.add({ name: 'events', subjects: ['events'] });
  const api = `${node.url}/v1`;
  for (const job of [
    { name: 'q', nats_subjects: ['orders'], webhook_secret: SECRET },
    { name: 's', nats_stream: 'events' },
  ])
    await post(`${api}/jobs`, JSON.stringify({ ...job, executor: 'worker' }));
  await until('the job listens', async () => (await hasSubscriber(client, 'orders')) || undefined);
  const ask = async (subject: string, body: string) =>
    (await client.request(subject, body, { timeout: TIMEOUT_MS })).string();
  const transports: Record<string, (text: string) => Promise<string>> = {
    run: (text) => post(`${api}/jobs/q/run?wait=false`, `{"payload":${text}}`),
    batch: (text) => post(`${api}/jobs/q/runs`, `{${listOf(['[1]', text])}}`),
    socket: (text) => sendOnSocket(`${api}/stream`, `{${listOf([text, '[2]'])}}`),
    webhook: (text) => post(`${api}/hooks/q`, text, { Authorization: `Bearer ${SECRET}` }),
    'NATS run': (text) => ask('carillon.dev.api.job.run', `{"payload":${text},"name":"q","wait":false}`),
    'NATS list': (text) => ask('carillon.dev.api.queue.enqueue', `{${listOf([text])},"name":"q"}`),
    subject: (text) => ask('orders', text),
  };
  const outcomes = new Map<string, unknown>();
  const echo = echoWorker(api, 'q');
  for (const [name, send] of Object.entries(transports)) {
    const answers: (string | undefined)[][] = [];
    const accepted = new Set<string>();
    for (const text of TEXTS) {
      const body = JSON.parse(await send(text));
      const runs: { id?: string; detail?: string; problem?: { detail: string } }[] = body.runs ?? [body.run ?? body];
      for (const { id } of runs) if (id) accepted.add(id);
      answers.push(runs.map(({ id, detail, problem }) => id ?? withoutSyntaxError(detail ?? problem?.detail)));
    }
    assert.ok(accepted.size > TEXTS.length / 3, `${name} accepts runs: ${answers[0]}`);
    const echoes = await echo((seen) => [...accepted].every((id) => seen.has(id)));
    for (const [at, runs] of answers.entries())
      outcomes.set(
        `${name} ${at}`,
        runs.map((id = '') => echoes.get(id) ?? id),
      );
  }
  for (const text of TEXTS) await manager.jetstream().publish('events', text);
  const streamed = await echoWorker(api, 's')((seen) => seen.size === TEXTS.length);
  return outcomes.set('JetStream', [...streamed.values()].sort());
}

async function sendOnSocket(url: string, body: string): Promise<string> {
  const socket = new WebSocket(url);
  await once(socket, 'open');
  socket.send(`{"id":1,"operation":"enqueue","name":"q"}\n${body}`);
  const [message] = await once(socket, 'message');
  socket.close();
  return String(message).replace(/^.*\n/, '');
}

/** The returned function works until `isDone`, and returns the exact texts of input and result by run ID. */
function echoWorker(api: string, job: string) {
  const identity = `"worker":"${Buffer.from(job.repeat(16)).toString('hex')}","jobs":["${job}"],"slots":10,"wait":"100ms"`;
  let place = 'null';
  return async (isDone: (seen: Map<string, string>) => boolean): Promise<Map<string, string>> => {
    const [seen, reports] = [new Map<string, string>(), new Map<string, string>()];
    const poll = async () => {
      const text = await post(`${api}/work`, `{${identity},"place":${place},"runs":[${[...reports.values()]}]}`);
      for (const execution of JSON.parse(text).done) reports.delete(execution);
      place = membersOf(text).get('place') as string;
      for (const task of partsOf(membersOf(text).get('start') as string)) {
        const [{ execution, run }, input = 'null'] = [JSON.parse(task), membersOf(task).get('input')];
        seen.set(run, input);
        reports.set(execution, `{"execution":"${execution}","result":${input},"ended":true}`);
      }
      return (reports.size === 0 && isDone(seen)) || undefined;
    };
    await until(`the runs of ${job} have ended`, poll, TIMEOUT_MS);
    for (const [run, input] of seen) {
      const shown = membersOf(await (await fetch(`${api}/runs/${run}`)).text());
      const result = membersOf(partsOf(shown.get('executions') as string).at(-1) as string).get('result');
      assert.ok(input !== '[1]' || result === input);
      seen.set(run, `${input} ${result} ${shown.get('key')}`);
    }
    return seen;
  };
}

test('inputs, results and refusals are those of the release with literal payloads', async (context) => {
  const [released, current] = await Promise.all([
    outcomesOn(context, [process.execPath, await releasedMain()], ['--literal-payloads']),
    outcomesOn(context, undefined, []),
  ]);

  for (const [name, outcome] of released) assert.deepEqual([name, current.get(name)], [name, outcome]);
});

test('a list that the release accepted in several parts is recognised when it is repeated', async () => {
  const directory = await temporaryDirectory();
  const texts = await fc.sample(
    jsonTexts.filter((text) => isJson(text) && !/proto|\[{20}|secret/.test(text)),
    { numRuns: 300 },
  );
  const body = `{${listOf(texts.map((text) => `["${'\\"é'.repeat(300)}",${text}]`))}}`;
  const idsOn = async (command?: DevNodeOptions['command']) => {
    const node = await startDevNode({ directory, ...(command && { command }) });
    await post(`${node.url}/v1/jobs`, '{"name":"q","executor":"worker","schedule":"@manually"}');
    const { runs } = JSON.parse(await post(`${node.url}/v1/jobs/q/runs`, body, { 'Idempotency-Key': 'list' }));
    await node.stop();
    return runs.map(({ id }: { id: string }) => id);
  };

  const accepted = await idsOn([process.execPath, await releasedMain()]);

  assert.equal(new Set(accepted).size, texts.length);
  assert.deepEqual(await idsOn(), accepted);
});
