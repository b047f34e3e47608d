import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  BACKOFF_MS,
  checkTypedWork,
  EXACT_MS,
  type TypedAttempt,
  type TypedHistory,
  type TypedItem,
  type TypedRun,
} from './check-typed-work.ts';

const ITEM: TypedItem = {
  ...{ tag: 't', type: 'a', payload: 'p', hasOwnRetry: true, hasExpiry: true },
  ...{ outcome: 'accepted', answeredMs: 0, run: 'r' },
};
const FIRST: TypedAttempt = {
  ...{ tag: 't', run: 'r', attempt: 1, fence: 1, type: 'a', payload: 'p', retriesUsed: 0, startMs: 0 },
  worker: { types: ['a'], slots: 1, running: 1 },
  saves: [1, 2, 3].map((value) => ({ value, isAcknowledged: value < 3 })),
  hasSucceeded: false,
};
const SECOND = { ...FIRST, attempt: 2, fence: 2, retriesUsed: 1, checkpoint: 2, saves: [], hasSucceeded: true };
const RUN: TypedRun = { state: 'succeeded', reason: '', executions: [{ attempt: 1, reason: 'backoff' }] };
const HAND_BACK = { attempt: 1, reason: 'its worker was closed', reason_code: 'node-stopped' };
const EXPIRED = { runs: { r: { state: 'missed', reason: 'expired', executions: [] } }, attempts: [] };
const POSTPONED = {
  items: [{ ...ITEM, hasOwnRetry: false, hasExpiry: false, hasExpiresIn: true }],
  runs: { r: { ...EXPIRED.runs.r, executions: [{ attempt: 1, reason: 'exact' }] } },
};
const FOLLOW_UP: TypedItem = { ...ITEM, tag: 'f', after: ['t'], outcome: 'unknown', run: undefined };
const FOLLOWED = { items: [ITEM, FOLLOW_UP], attempts: [FIRST, SECOND, { ...FIRST, tag: 'f', run: 'f' }] };

const second = (changes: Partial<TypedAttempt>) => ({ attempts: [FIRST, { ...SECOND, ...changes }] });
const delay = (delayMs: number, isExact = false) => ({ delays: [{ run: 'r', attempt: 1, isExact, delayMs }] });

/** Changes to the history of a run that fails once and then succeeds, and the rule that each one breaks. */
const CASES: Readonly<Record<string, readonly [Partial<TypedHistory>, string?]>> = {
  'a retry that resumes': [{}],
  'accepted work that is never done': [{ attempts: [FIRST] }, 'accounted'],
  'refused work that runs': [{ items: [{ ...ITEM, outcome: 'refused' }] }, 'refusal'],
  'a changed payload': [second({ payload: 'other' }), 'payload'],
  'a dropped type': [second({ type: undefined, worker: { slots: 1, running: 1 } }), 'types'],
  'an undeclared type': [second({ worker: { ...FIRST.worker, types: ['b', ''] } }), 'types'],
  'an attempt without a free slot': [second({ worker: { slots: 1, running: 2 } }), 'slots'],
  'a failure that uses no retry': [second({ retriesUsed: 0 }), 'retry'],
  'a failure that uses two retries': [second({ retriesUsed: 2 }), 'retry'],
  'a hand-back that uses a retry': [{ runs: { r: { ...RUN, executions: [HAND_BACK] } } }, 'retry'],
  'a retry without its backoff': [{ delays: [] }, 'retry'],
  'a backoff below its window': [delay(BACKOFF_MS * 0.4), 'retry'],
  'a backoff above its window': [delay(BACKOFF_MS * 1.1), 'retry'],
  'an exact delay': [delay(EXACT_MS, true)],
  'a backoff in place of an exact delay': [delay(BACKOFF_MS, true), 'retry'],
  'an expired run': [EXPIRED],
  'an expiry without start_within': [{ ...EXPIRED, items: [{ ...ITEM, hasExpiry: false }] }, 'accounted'],
  'an expired run that reaches a handler': [{ ...EXPIRED, attempts: [FIRST] }, 'expiry'],
  'an expired run that is kept as a failure': [{ ...EXPIRED, keptFailures: ['r'] }, 'expiry'],
  'a first attempt after the expiry': [{ attempts: [{ ...FIRST, startMs: 20_000 }, SECOND] }, 'expiry'],
  'a retry after the expiry': [second({ startMs: 20_000 })],
  'a run that expires in place of a late retry': [{ ...POSTPONED, attempts: [FIRST] }],
  'a retry that was due after the end of expires_in': [POSTPONED, 'expiry'],
  'a checkpoint that was not acknowledged': [second({ checkpoint: 3 })],
  'a stale checkpoint': [second({ checkpoint: 1 }), 'checkpoint'],
  'a lost checkpoint': [second({ checkpoint: undefined }), 'checkpoint'],
  "another run's checkpoint": [second({ checkpoint: 4 }), 'checkpoint'],
  'a follow-up after a success': [FOLLOWED],
  'a follow-up after a failure': [{ ...FOLLOWED, runs: { r: { ...RUN, state: 'failed' } } }, 'follow-up'],
  'a skipped follow-up after a success': [{ items: [ITEM, { ...FOLLOW_UP, isSkipped: true }] }, 'follow-up'],
};

for (const [name, [changes, rule]] of Object.entries(CASES))
  test(`${name} breaks ${rule === undefined ? 'no rule' : `the rule ${rule}`}`, () => {
    const history = { items: [ITEM], ...second({}), runs: { r: RUN }, ...delay(BACKOFF_MS * 0.7) };

    const findings = [...checkTypedWork({ ...history, keptFailures: [], ...changes }, false)];

    assert.deepEqual(
      findings.map((finding) => finding.rule),
      rule === undefined ? [] : [rule],
    );
  });
