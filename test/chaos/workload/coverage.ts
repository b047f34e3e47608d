/** Counts what a seed has exercised, so that it cannot pass by doing nothing. */

import { OPERATION_ENTRIES, type OperationName } from '../../../src/api/operation-table.ts';
import { LANGUAGES } from '../applications/application.ts';
import type { FinalState, Ledger } from '../checks/ledger.ts';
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

/** The counts that must not be zero, in addition to those that the steps declare. */
const REQUIRED: Readonly<Record<string, readonly string[]>> = {
  checked: [
    'faults',
    'steps-under-faults',
    'attempts',
    'results',
    'large-payloads',
    'ordered',
    'children',
    'approved-runs',
    'resources',
    'changes',
    'replays',
    'stream-acks',
    'queue-fires-under-faults',
    'queue-fires-after-faults',
    'restores',
    'restored-items',
    'restored-replays',
  ],
  items: ['accepted', 'refused'],
  retentions: ['limits', 'interest', 'workqueue'],
  routes: LANGUAGES,
  slips: ['empty'],
  registers: ['acknowledged', 'reads'],
  fires: ['ran'],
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

  addLedger({ items, deliveries, changes, replays }: Ledger, { runs }: FinalState): void {
    const tags = new Set(deliveries.map(({ tag }) => tag));
    const delivered = items.filter(({ tag }) => tags.has(tag));
    for (const { outcome } of items) this.add('items', outcome);
    for (const { route } of delivered) this.add('routes', route);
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

  gaps(): string[] {
    return Object.entries(REQUIRED).flatMap(([group, names]) =>
      this.missing(group, names).map((name) => `${group}/${name}`),
    );
  }

  missing(group: string, names: readonly string[]): string[] {
    return names.filter((name) => !this.counts[group]?.[name]);
  }
}
