/** Counts what a seed has exercised, so that it cannot pass by doing nothing. */

import { OPERATION_ENTRIES, type OperationName } from '../../../src/api/operation-table.ts';
import { LANGUAGES } from '../applications/application.ts';
import { cancellationWhileWaiting } from '../checks/check-effects.ts';
import type { FinalState, Ledger, Rule } from '../checks/ledger.ts';
import { READ_OPERATIONS } from './reads.ts';
import { INLINE_BYTES } from './texts.ts';

const LIBRARIES = 'the libraries choose among these transports themselves';
const MEMBERSHIP = 'the faults rely on a fixed set of servers; the simulator draws membership changes';
const IDENTITIES = 'needs the built-in NATS, whereas this suite kills an external one';
const SESSIONS = 'needs an identity provider, and touches no job or run';

/** The write operations that no step draws, with reasons. */
export const EXEMPT_OPERATIONS: Readonly<Partial<Record<OperationName, string>>> = {
  stream: LIBRARIES,
  work: LIBRARIES,
  'work-socket': LIBRARIES,
  'work-stream': LIBRARIES,
  'work-heartbeat': LIBRARIES,
  'work-checkpoint': 'sent by the handler in `typed-workers.ts`',
  restore: 'sent by `carillon restore` for every backup',
  'server-replace': 'sent by the fault `disk-lost`',
  'server-add': MEMBERSHIP,
  'server-promote': MEMBERSHIP,
  'server-remove': MEMBERSHIP,
  leave: 'equivalent to the SIGTERM of the rolling upgrade',
  'join-token-create': IDENTITIES,
  'join-token-revoke': IDENTITIES,
  'node-revoke': IDENTITIES,
  'sign-out': SESSIONS,
  'session-revoke': SESSIONS,
  unquarantine: 'only an internal error quarantines a job',
};

const ROUTES = OPERATION_ENTRIES.filter(([, { changes }]) => changes !== undefined).map(([name, { http, nats }]) => {
  const routes = [...http.map((route) => route.replace(/\{\w+\}|:\w+/g, '[^/?]+')), `NATS .*\\.api\\.${nats}`];
  return { name, pattern: new RegExp(`^(${routes.join('|')})(\\?|$)`) };
});

export const WRITE_OPERATIONS: readonly OperationName[] = ROUTES.map(({ name }) => name);

/** For each rule, the counts that must not be zero if it has had something to check. Steps declare further counts. */
const EVIDENCE: Readonly<Record<Rule | 'cluster', Readonly<Record<string, readonly string[]>>>> = {
  accounted: {
    items: ['accepted'],
    checked: ['steps-under-faults', 'stream-acks'],
    retentions: ['limits', 'interest', 'workqueue'],
    aimed: ['kill-before-commit'],
  },
  effect: { checked: ['cancelled-while-delayed', 'cancelled-while-paused'], compared: ['effect'] },
  count: { compared: ['count'] },
  selector: { compared: ['selector'] },
  refusal: { items: ['refused'] },
  access: { routes: [...LANGUAGES, 'webhook'] },
  isolation: { compared: ['isolation'] },
  valid: { checked: ['large-payloads'] },
  scope: { checked: ['resources', 'changes'], slips: ['empty'] },
  approval: { checked: ['approved-runs'] },
  payload: { checked: ['attempts', 'large-payloads'], typed: ['retried-large-payloads'] },
  inputs: { checked: ['children'] },
  result: { checked: ['results'] },
  order: { checked: ['ordered'], aimed: ['refuse-some-calls'] },
  repeat: { checked: ['attempts'], aimed: ['lose-reply'] },
  repair: { checked: ['repaired-units'] },
  idempotency: { checked: ['replays', 'restored-replays'], compared: ['idempotency'] },
  schedules: { checked: ['queue-fires-under-faults', 'queue-fires-after-faults'] },
  types: { typed: ['typed-attempts'] },
  retry: { typed: ['jittered-delays', 'exact-delays'] },
  expiry: { typed: ['expired-runs', 'expired-retries'] },
  checkpoint: { typed: ['resumed-attempts'] },
  slots: { typed: ['slot-changes'] },
  'follow-up': { typed: ['started-follow-ups', 'skipped-follow-ups'] },
  misses: { checked: ['undisturbed-times'] },
  backup: { checked: ['restores', 'restored-items'], aimed: ['stall-restore'] },
  restore: { checked: ['restored-responses'], reads: READ_OPERATIONS.map(([name]) => name) },
  resumes: { checked: ['resumptions'] },
  cluster: { checked: ['faults', 'bursts'], registers: ['acknowledged', 'reads'], fires: ['ran'] },
};

export class Coverage {
  /** By group and name. */
  readonly counts: Record<string, Record<string, number>> = {};

  add(group: string, name: string, count = 1): void {
    const counts = this.counts[group] ?? {};
    counts[name] = (counts[name] ?? 0) + count;
    this.counts[group] = counts;
  }

  addRequest(route: string, status: number): void {
    const operation = ROUTES.find(({ pattern }) => pattern.test(route));
    if (operation === undefined || route.includes('preview=true')) return;
    if (status < 300) this.add('operations', operation.name);
    else this.add('refusals', String(status));
  }

  addAll(group: string, counts: Readonly<Record<string, number>>): void {
    for (const [name, count] of Object.entries(counts)) this.add(group, name, count);
  }

  addLedger({ items, deliveries, writes, changes, replays, comparisons }: Ledger, { runs }: FinalState): void {
    const tags = new Set(deliveries.map(({ tag }) => tag));
    const delivered = items.filter(({ tag }) => tags.has(tag));
    for (const { outcome } of items) this.add('items', outcome);
    for (const { route } of delivered) this.add('routes', route);
    for (const { rule } of comparisons) this.add('compared', rule);
    for (const item of items.filter((one) => cancellationWhileWaiting(one, writes) !== undefined))
      this.add('checked', item.hasLongDelay ? 'cancelled-while-delayed' : 'cancelled-while-paused');
    this.addAll('checked', {
      attempts: deliveries.length,
      results: Object.values(runs).filter(({ state }) => state === 'succeeded').length,
      'large-payloads': delivered.filter(({ payload }) => Number.parseInt(payload, 10) > INLINE_BYTES).length,
      ordered: delivered.filter(({ concurrencyKey }) => concurrencyKey !== undefined).length,
      children: deliveries.filter(({ parent }) => parent !== undefined).length,
      changes: changes.length,
      replays: replays.length,
    });
  }

  /** For each rule, the counts that it still lacks. */
  gaps(): Record<string, string[]> {
    const gapsOf = (evidence: (typeof EVIDENCE)[Rule]): string[] =>
      Object.entries(evidence).flatMap(([group, names]) =>
        this.missing(group, names).map((name) => `${group}/${name}`),
      );
    return Object.fromEntries(Object.entries(EVIDENCE).map(([rule, evidence]) => [rule, gapsOf(evidence)]));
  }

  missing(group: string, names: readonly string[]): string[] {
    return names.filter((name) => !this.counts[group]?.[name]);
  }
}
