/** A job with a webhook, from the HTTP route through the state machine to the task on a node. */
import assert from 'node:assert/strict';
import { createHash, createHmac } from 'node:crypto';
import { DeliveryRecorder, RECORD_EVERY_MS } from '../../src/api/webhooks/delivery-recorder.ts';
import { Orders } from '../../src/dispatcher/orders.ts';
import { Outgoing } from '../../src/dispatcher/outgoing.ts';
import type { AttemptSpec } from '../../src/executors/executor.ts';
import { functionCallOf } from '../../src/executors/functions/function-executor.ts';
import type { AttemptOrder } from '../../src/executors/protocol.ts';
import { specOfOrder } from '../../src/executors/spec-of-order.ts';
import type { Job } from '../../src/jobs/job.ts';
import { complete } from '../../src/scheduler/leader/complete.ts';
import { jobNamed } from '../../src/scheduler/state/core/apply-context.ts';
import { callOf } from '../../src/scheduler/state/core/idempotency.ts';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { jobView } from '../../src/scheduler/state/model/reader.ts';
import { DEFAULT_CLUSTER_SETTINGS } from '../../src/scheduler/state/model/settings.ts';
import { Machine } from '../scheduler/machine.ts';
import { setup } from './http-transport.ts';

export const SECRET = 'a-long-random-text';
export const REFERENCE = `\${secret:db}`;
export const BEARER = { authorization: `Bearer ${SECRET}` };
export const FUNCTION = { executor: 'function', executorConfig: { module: 'a.mjs' } };
export const INPUTS = {
  env: { type: 'text', default: 'staging', allowed: ['staging', 'prod'] },
  note: { type: 'text', default: '' },
} as const;

export function webhookFixture(fields: Partial<Job> = {}) {
  const machine = new Machine();
  const { nowMs, clock } = machine;
  machine.apply({ type: 'genesis', nowMs, cluster: 'c', settings: DEFAULT_CLUSTER_SETTINGS });
  const target = machine.node('n1', { knownLevel: KNOWN_LEVEL });
  const put = (jobFields: Partial<Job>) =>
    machine.put({ name: 'deploy', targets: 1, webhookSecret: SECRET, ...jobFields });
  const uid = put(fields);
  const { backend, call, context } = setup({ clock, deliveries: { add: (...args) => recorder.add(...args) } });
  const recorder = new DeliveryRecorder({ backend, clock, makeRequestId: () => machine.nextRequest() });
  const view = () => jobView(machine.state, jobNamed(machine.state, 'deploy') ?? assert.fail());
  backend.jobs.toRun = async (name) => (name === 'deploy' ? view() : undefined);
  backend.jobs.get = async () => ({ job: view(), index: 1 });
  backend.submit = async (submission) => {
    const leaderContext = { ...machine, random: () => 0, isSettled: true };
    const completed = complete(leaderContext, callOf(submission, machine.nextRequest()));
    if (completed.type === 'result') return completed.result;
    assert.ok(completed.type === 'command');
    const resultEvent = machine.apply(completed.command).find((event) => event.type === 'answered');
    assert.ok(resultEvent !== undefined);
    return resultEvent.result;
  };
  const items: AttemptOrder[] = [];
  const outgoing = new Outgoing({
    node: 'leader',
    state: machine.state,
    orders: new Orders(),
    quarantine: { contain: (_uid, _step, run) => run() },
    toNode: (_node, message) => void (message.type === 'execute' && items.push(...message.items)),
  });
  /** Assigns a run to a node and sends the node its `execute` message. */
  const order = (run: string, to = target) => {
    machine.nowMs = Math.max(machine.nowMs, machine.run(run)?.beginsMs ?? 0);
    machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [run] });
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [to] }] });
    outgoing.execute(to.node, `${run}-0-1`);
    outgoing.send(() => () => {});
  };
  const start = (run: string): AttemptSpec => {
    outgoing.beat();
    order(run);
    const task = specOfOrder(items.at(-1) as AttemptOrder, {});
    assert.ok(typeof task !== 'string', String(task));
    return task;
  };
  return {
    ...{ machine, backend, call, context, uid, put, order, start, items, outgoing },
    async deliver(body: string, headers: Record<string, string> = BEARER, path = 'deploy') {
      const reply = await call('POST', `/v1/hooks/${path}`, body, headers);
      const response = JSON.parse(reply.text) as {
        run?: { id: string };
        detail?: string;
        ignored?: string;
        repeated?: true;
      };
      return {
        ...response,
        status: reply.status,
        run: response.run?.id ?? '',
        warning: reply.headers['carillon-warning'],
      };
    },
    async why() {
      for (const stepMs of [0, RECORD_EVERY_MS]) {
        await new Promise(setImmediate);
        clock.advance(stepMs);
      }
      const { text } = await call('GET', '/v1/jobs/deploy/why');
      return JSON.parse(text) as { answer: string; refused_deliveries?: Record<string, unknown>[] };
    },
    stdin: (run: string) => Buffer.from(String(start(run).config['payload']), 'base64').toString(),
    payloadRows: () => [...machine.rows().keys()].filter((key) => /^(page\/)?(pinned-)?payload/.test(key)),
    end: (run: string, outcome: 'failed' | 'succeeded') => machine.finish(`${run}-0-1`, outcome),
    retry(run: string) {
      const result = machine.submit({ type: 'settle-failures', name: 'deploy', action: 'replay', runs: [run] });
      assert.ok(result.type === 'settled' && result.outcomes[0] !== undefined);
      return result.outcomes[0];
    },
  };
}

export const hmacHex = (text: string) => createHmac('sha256', SECRET).update(text).digest('hex');
export const githubHeaders = (event: string, signedBody: string) => ({
  'x-github-event': event,
  'x-hub-signature-256': `sha256=${hmacHex(signedBody)}`,
});

/** Returns pseudo-random text that hardly compresses. */
export function noise(length: number, seed = ''): string {
  return createHash('shake256', { outputLength: length }).update(seed).digest('base64').slice(0, length);
}

export function inputOf(task: AttemptSpec): string {
  const call = functionCallOf(task);
  assert.ok(typeof call !== 'string', String(call));
  return call.input;
}
