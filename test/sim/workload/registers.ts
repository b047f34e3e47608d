/**
 * Clients that use jobs as registers: they write, read and delete them on any server, and record each request and
 * response. The history must be linearizable. An unanswered request may take effect at any time, or never.
 */
import { sha256Hex } from '../../../src/base/hash.ts';
import type { SubmitAnswer } from '../../../src/calls/calls-message.ts';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { checkLinearizability } from '../../linearizability/checker.ts';
import { History, type PendingOperation } from '../../linearizability/history.ts';
import { check } from '../checks/violation.ts';
import { chance, pick, STREAMS } from '../draw.ts';
import { Participant } from '../runtime/participant.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';
import { PLAIN_JOB } from './job-draws.ts';

/**
 * Few keys, for contention. They rotate every few seconds, because long histories with open requests are slow to check.
 */
const NAMES = ['one', 'two'] as const;
const KEY_ROTATION_MS = 4_000;
const PENDING_WRITES_MAX = 6;
const CLIENTS = ['c1', 'c2', 'c3', 'c4'] as const;
/** Longer than the server's own timeout. */
const REQUEST_TIMEOUT_MS = 15_000;
/** The search limit per register: ten times the default, which one history in hundreds exceeds. */
const SEARCH_MAX = 20_000_000;

export class Registers extends Participant {
  readonly #history: History;
  readonly #currentKeys = new Map<string, { readonly key: string; readonly untilMs: number }>();
  /** Writes whose outcome is not known. */
  readonly #pendingWrites = new Set<PendingOperation>();
  #generations = 0;
  #requests = 0;

  constructor(world: World) {
    super(world, STREAMS.registers);
    this.#history = new History(() => world.clock.monotonic());
  }

  start(): void {
    const { plan } = this.world;
    this.repeat(plan.readEveryMs, () => {
      const servers = this.world.servers.filter((server) => server.running !== undefined);
      if (servers.length > 0) this.#operate(pick(this.random, servers));
    });
  }

  /** Call once no more responses can arrive. */
  verify(): void {
    const verdict = checkLinearizability(this.#history.operations(), { workMax: SEARCH_MAX });
    // An inconclusive search counts as a failure.
    check(verdict.type === 'ok', () => {
      if (verdict.type === 'violation') return `not linearizable: ${verdict.key}: ${verdict.explanation}`;
      return 'the linearizability check reached its search limit';
    });
  }

  #operate(server: SimNode): void {
    const random = this.random;
    const key = this.#keyFor(pick(random, NAMES));
    const caller = { client: pick(random, CLIENTS), server: server.name, key };
    if (chance(random, 0.5)) return this.#read(server, this.#history.begin({ ...caller, action: { type: 'get' } }));
    this.#requests += 1;
    const value = `v${this.#requests}`;
    const isPut = chance(random, 0.7);
    const action = isPut ? ({ type: 'put', value } as const) : ({ type: 'delete' } as const);
    const intent: Intent = isPut
      ? { type: 'put-job', job: { ...PLAIN_JOB, name: key, metadata: { value } }, runOnCreate: false }
      : { type: 'delete-job', name: key };
    this.#write(server, this.#history.begin({ ...caller, action }), intent);
  }

  #keyFor(name: string): string {
    const nowMs = this.world.clock.monotonic();
    const current = this.#currentKeys.get(name);
    if (current !== undefined && nowMs < current.untilMs && this.#countPendingWrites(current.key) < PENDING_WRITES_MAX)
      return current.key;
    this.#generations += 1;
    const key = `register-${name}-${this.#generations}`;
    this.#currentKeys.set(name, { key, untilMs: nowMs + KEY_ROTATION_MS });
    return key;
  }

  #countPendingWrites(key: string): number {
    return [...this.#pendingWrites].filter((pending) => pending.key === key).length;
  }

  #write(server: SimNode, pending: PendingOperation, intent: Intent): void {
    const consensus = server.running?.consensus;
    if (consensus == null) return this.#history.refuse(pending);
    this.#pendingWrites.add(pending);
    const requestId = `register-${this.#requests}`;
    const bodyHash = sha256Hex(JSON.stringify(intent));
    const submission = { requestId, bodyHash, intent, by: { door: 'nats', name: 'register' } as const };
    consensus.calls.ask({ type: 'submit', submission }, REQUEST_TIMEOUT_MS, (outcome) => {
      if (outcome.type !== 'answer') return;
      const answer = outcome.answer as SubmitAnswer;
      if (answer.type === 'done' || answer.code !== 'outcome-unknown') this.#pendingWrites.delete(pending);
      this.#recordResponse(pending, answer);
    });
  }

  #recordResponse(pending: PendingOperation, answer: SubmitAnswer): void {
    if (answer.type === 'failed') {
      if (answer.code !== 'outcome-unknown') this.#history.refuse(pending);
      return;
    }
    const { result } = answer;
    if (pending.action.type === 'put') {
      if (result.type === 'job') this.#history.end(pending, { type: 'stored' });
      return;
    }
    const wasThere = result.type === 'job';
    if (wasThere || (result.type === 'refused' && result.code === 'not-found')) {
      this.#history.end(pending, { type: 'deleted', wasThere });
    }
  }

  #read(server: SimNode, pending: PendingOperation): void {
    const consensus = server.running?.consensus;
    if (consensus == null) return this.#history.refuse(pending);
    consensus.stateActor.ask({ type: 'await-stored', isLinearizable: true }, REQUEST_TIMEOUT_MS, (outcome) => {
      const isReadable = outcome.type === 'answer' && outcome.answer.type === 'stored';
      if (!isReadable || consensus.state === null) return this.#history.refuse(pending);
      const uid = consensus.state.get(keys.name(pending.key))?.uid;
      const row = uid === undefined ? undefined : consensus.state.get(keys.job(uid));
      this.#history.end(pending, { type: 'read', value: row?.job.metadata?.['value'] ?? null });
    });
  }
}
