/** The HTTP API in front of a real state machine, for tests that follow a caller's overrides to the executor. */
import assert from 'node:assert/strict';
import { hashOfToken } from '../../src/api/access/token-format.ts';
import type { ApiContext } from '../../src/api/request.ts';
import { attemptOrder } from '../../src/dispatcher/orders.ts';
import { openSecrets } from '../../src/executors/spec-of-order.ts';
import { EXECUTORS } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import { attemptIdOf } from '../../src/jobs/ids.ts';
import type { ExecutorConfig } from '../../src/jobs/options/option-reader.ts';
import type { Role } from '../../src/jobs/role.ts';
import { readVariables, type Variables } from '../../src/jobs/values/variables.ts';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { jobView } from '../../src/scheduler/state/model/reader.ts';
import type { TokenLimits } from '../../src/scheduler/state/model/record-rows.ts';
import { Machine, MINUTE_MS } from '../scheduler/machine.ts';
import { type FakeBackend, NOW_MS } from './fake-backend.ts';
import { at, type Reply, setup } from './http-transport.ts';

const TOKENS = {
  admin: { role: 'admin' },
  runner: { role: 'runner' },
  'scoped-runner': { role: 'runner', limits: { jobs: ['job'] } },
  'scoped-operator': { role: 'operator', limits: { jobs: ['job'], secrets: ['own'], limits: [] } },
} as const satisfies Record<string, { role: Role; limits?: TokenLimits }>;

export type TokenName = keyof typeof TOKENS;

export interface OverridesFixture {
  readonly machine: Machine;
  readonly backend: FakeBackend;
  ask(token: TokenName, method: string, url: string, body?: unknown): Promise<Reply>;
  /** Stores a manual job with the name `job`. */
  put(fields: object, token?: TokenName): Promise<Reply>;
  /** Enqueues a delayed run. */
  run(token: TokenName, fields: object): Promise<Reply>;
  /** Starts the run of a reply, and returns the options that its executor gets. Secret `x` has the value `value-of-x`. */
  configOf(reply: Reply): ExecutorConfig;
}

export function overrides(changes: Partial<ApiContext> = {}): OverridesFixture {
  const machine = new Machine();
  const node = machine.node('n1', { knownLevel: KNOWN_LEVEL });
  for (const name of ['own', 'other'])
    machine.submit({ type: 'set-record', kind: 'secret', name, value: { sealed: `value-of-${name}` } });
  const { call, backend } = setup({ executors: Object.keys(EXECUTORS), ...changes });
  const tokenText = (name: string): string => `carillon_${String(Object.keys(TOKENS).indexOf(name)).repeat(64)}`;
  for (const [name, permissions] of Object.entries(TOKENS)) {
    const value = { hash: hashOfToken(tokenText(name)) ?? '', ...permissions };
    backend.records.set(name, { type: 'record', name, value, createdMs: NOW_MS, modifiedMs: NOW_MS });
  }
  backend.submit = async ({ intent, by }) => {
    machine.caller = by === undefined ? {} : { by };
    const result = machine.submit(intent);
    const uid = machine.uid('job');
    if (uid !== undefined) backend.stored.set('job', jobView(machine.state, machine.job(uid)));
    return result;
  };
  const ask: OverridesFixture['ask'] = (token, method, url, body) =>
    call(method, url, body, { authorization: `Bearer ${tokenText(token)}` });
  return {
    machine,
    backend,
    ask,
    put: (fields, token = 'admin') => ask(token, 'POST', '/v1/jobs', { name: 'job', schedule: '@manually', ...fields }),
    run: (token, fields) => ask(token, 'POST', '/v1/jobs/job/run', { delay: '1m', ...fields }),
    configOf(reply) {
      assert.equal(reply.status, 202, reply.text);
      const run = String(at(reply.json, 'run.id'));
      machine.nowMs += MINUTE_MS;
      machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [run] });
      machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [node] }] });
      const item = attemptOrder(machine.state, attemptIdOf(run, 0, 1));
      const itemWithSecrets = item && openSecrets(item, { open: (_name, sealed) => sealed });
      assert.ok(typeof itemWithSecrets === 'object', JSON.stringify(itemWithSecrets));
      return itemWithSecrets.config;
    },
  };
}

export function variablesOf({ env = '' }: ExecutorConfig): Variables | string {
  return readVariables(String(env));
}
