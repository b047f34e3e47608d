/** Draws changes to tokens, secrets, calendars and other records. */
import { sha256Hex } from '../../../src/base/hash.ts';
import type { Random } from '../../../src/base/random.ts';
import type { RecordChange, RecordKind, Records } from '../../../src/scheduler/state/model/record-rows.ts';
import { chance, pick } from '../draw.ts';
import { drawClosure, TEAMS } from './job-draws.ts';

type SetRecord = { readonly type: 'set-record' } & RecordChange;

export function drawRecord(random: Random, nowMs: number): SetRecord {
  // Prefer calendars: other records affect nothing that the simulator checks.
  const isCalendar = chance(random, 0.6);
  const drawn = isCalendar ? 'calendar' : pick(random, ['token', 'secret', 'calendar', 'sign-out'] as const);
  // Takes no random number, so that the recorded seeds keep their traces.
  const isReceiver = drawn === 'secret' && nowMs % 2 < 1;
  const kind = isReceiver ? 'receiver' : drawn;
  const value = chance(random, 0.2) ? null : RECORDS[kind](random, nowMs);
  const isNew = value !== null && chance(random, 0.2) ? { isNew: true } : {};
  return { type: 'set-record', kind, name: pick(random, TEAMS), value, ...isNew } as SetRecord;
}

/** Only the API reads a `dismissal`; the random requests draw it. */
const RECORDS: {
  readonly [Kind in Exclude<RecordKind, 'dismissal'>]: (random: Random, nowMs: number) => Records[Kind];
} = {
  token: (random) => ({ hash: sha256Hex(String(random())), role: pick(random, ['admin', 'operator'] as const) }),
  secret: (random) => ({ sealed: sha256Hex(String(random())) }),
  receiver: (random) => ({ type: 'slack', target: 'a', on: [], labels: {}, sealed: sha256Hex(String(random())) }),
  calendar: (random, nowMs) => ({ closed: [drawClosure(random, nowMs)] }),
  'sign-out': (random) => (chance(random, 0.5) ? { isOwn: true } : {}),
};
