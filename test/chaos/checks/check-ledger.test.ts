import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { LATEST_RELEASE } from '../../helpers/released-build.ts';
import { checkLedger } from './check-ledger.ts';
import { expectedFailureOf } from './expected-failures.ts';
import {
  type Change,
  type Delivery,
  emptyLedger,
  type FinalState,
  type Item,
  type Ledger,
  type Rule,
  type Write,
} from './ledger.ts';

const WORK = { tag: 'a', job: 'mail', run: 'r1', payload: 'p' };
const ITEM: Item = {
  ...WORK,
  route: 'run',
  result: 'ok',
  resultBytes: 4,
  isOversized: false,
  concurrencyKey: 'k',
  sentMs: 1,
  answeredMs: 2,
  outcome: 'accepted',
  circumstances: [],
};
const DELIVERY: Delivery = { ...WORK, attempt: 1, fence: 50, hasSucceeded: true, startMs: 10, endMs: 11 };
const CANCEL: Write = {
  request: 'cancel',
  response: '',
  outcome: 'accepted',
  targets: [{ effect: 'cancel', job: 'mail', run: 'r1' }],
  sentMs: 3,
  settledMs: 4,
};
const OTHER_CANCEL: Write = { ...CANCEL, targets: [{ effect: 'cancel', job: 'mail', run: 'r2' }] };
const CHANGE: Change = {
  resource: { kind: 'delayed', job: 'mail', run: 'r1', value: '' },
  description: '',
  fromMs: 2,
  toMs: 5,
};
const JOB = { retries: 1, hasShortRetention: true, droppedFailures: 0 };
const SUCCEEDED = { r1: { state: 'succeeded', attempts: [{ attempt: 1, outcome: 'succeeded', result: 'ok' }] } };
const SECOND = { ...ITEM, tag: 'b', run: 'r2' };
const OVERTAKING = [{ ...DELIVERY, tag: 'b', run: 'r2', fence: 40, startMs: 8, endMs: 9 }, DELIVERY];
const ROOT = { items: [{ ...ITEM, region: 'us' }], deliveries: [{ ...DELIVERY, region: 'us' }] };
const CHILD = { ...DELIVERY, tag: '', run: 'c1', region: 'eu', parent: { run: 'r1', result: 'ok' } };

const DONE_CANCEL: Write = { ...CANCEL, completedMs: 4 };
const DELAYED: Item = { ...ITEM, hasLongDelay: true };
const PROMOTION: Write = { ...CANCEL, targets: [{ effect: 'promote', job: 'mail' }] };
const seenUntil = (lastMs: number) => ({ r1: { resource: CHANGE.resource, firstMs: 2, lastMs } });

function refused(detail: string, isOversized = false): Partial<Ledger> {
  return { items: [{ ...ITEM, outcome: 'refused', detail, isOversized }], deliveries: [] };
}

const CASES: Readonly<Record<string, readonly [Partial<Ledger & FinalState>, ...Rule[]]>> = {
  'work that ran once': [{ runs: SUCCEEDED }],
  'lost work': [{ deliveries: [], writes: [OTHER_CANCEL] }, 'accounted'],
  'a run without a record': [{ jobs: { mail: { ...JOB, hasShortRetention: false } } }, 'result'],
  'a deleted run without a record': [
    {
      jobs: { mail: { ...JOB, hasShortRetention: false } },
      writes: [{ ...CANCEL, targets: [{ effect: 'delete', job: 'mail', run: 'r1' }] }],
    },
  ],
  'cancelled work': [{ deliveries: [], writes: [CANCEL], changes: [CHANGE] }],
  'a run that started although it was cancelled during its delay': [
    { items: [DELAYED], writes: [DONE_CANCEL] },
    'effect',
  ],
  'a run that started although it was cancelled during a pause': [
    { items: [{ ...ITEM, pausedUntilMs: 5 }], writes: [DONE_CANCEL] },
    'effect',
  ],
  'a run that started during a pause': [{ items: [{ ...ITEM, pausedUntilMs: 20 }] }, 'effect'],
  'a cancellation that raced with the start': [{ writes: [DONE_CANCEL] }],
  'a cancellation that raced with the end of a delay': [{ items: [DELAYED], writes: [PROMOTION, DONE_CANCEL] }],
  'a cancellation that was not completed': [{ items: [DELAYED], writes: [CANCEL] }],
  'a delayed run that outlasted its cancellation': [{ writes: [DONE_CANCEL], sightings: seenUntil(5) }, 'effect'],
  'a delayed run that was read during its cancellation': [{ writes: [DONE_CANCEL], sightings: seenUntil(3) }],
  'a wrong count': [{ comparisons: [{ rule: 'count', subject: '', actual: 2, expected: 1 }] }, 'count'],
  'a correct list': [{ comparisons: [{ rule: 'selector', subject: '', actual: ['r1'], expected: ['r1'] }] }],
  'two losses, of which retention counted one': [
    { items: [ITEM, SECOND], deliveries: [], jobs: { mail: { ...JOB, droppedFailures: 1 } } },
    'accounted',
  ],
  'refused work that ran': [{ items: [{ ...ITEM, outcome: 'refused' }] }, 'refusal'],
  'a refused write with an effect': [{ writes: [{ ...CANCEL, outcome: 'refused' }], changes: [CHANGE] }, 'refusal'],
  'a write that hit another run': [{ writes: [OTHER_CANCEL], changes: [CHANGE] }, 'scope'],
  'a denied caller': [{ items: [{ ...ITEM, detail: 'urn:carillon:problem:unauthorized' }] }, 'access'],
  'valid work refused as invalid': [refused('problem:invalid'), 'valid'],
  'valid work refused as too large': [refused('problem:too-large'), 'valid'],
  'valid work refused by the CLI': [refused('payload: has 9 bytes; allowed: 8 bytes'), 'valid'],
  'the refusal of oversized work': [refused('problem:too-large', true)],
  'the refusal of a slow request': [refused('problem:invalid","status":408')],
  backpressure: [refused('problem:overloaded')],
  'a changed payload': [{ deliveries: [{ ...DELIVERY, payload: 'q' }] }, 'payload'],
  'work that nobody submitted': [{ items: [] }, 'payload'],
  'a changed result': [{ items: [{ ...ITEM, result: 'other' }], runs: SUCCEEDED }, 'result'],
  'a missing child': [ROOT, 'accounted'],
  'a child with another input': [{ ...ROOT, deliveries: [...ROOT.deliveries, CHILD] }, 'inputs'],
  'an attempt that started twice': [{ deliveries: [DELIVERY, DELIVERY] }, 'repeat'],
  'a retry of a lost attempt': [{ deliveries: [DELIVERY, { ...DELIVERY, attempt: 2 }] }],
  'an attempt after a success': [{ deliveries: [DELIVERY, { ...DELIVERY, attempt: 2 }], runs: SUCCEEDED }, 'repeat'],
  'a second run': [{ deliveries: [DELIVERY, { ...DELIVERY, run: 'r2' }] }, 'repeat'],
  'a forgotten idempotency key': [{ replays: [{ tag: 'a', run: 'r2' }] }, 'idempotency'],
  'a refused repetition': [{ replays: [{ tag: 'a', run: null }] }, 'idempotency'],
  'overtaking among independent calls': [{ items: [ITEM, SECOND], deliveries: OVERTAKING }],
  'overtaking by a later call': [{ items: [ITEM, { ...SECOND, sentMs: 3 }], deliveries: OVERTAKING }, 'order'],
  'overtaking within a list': [
    { items: [ITEM, SECOND].map((item) => ({ ...item, sequence: 's' })), deliveries: OVERTAKING },
    'order',
  ],
};

for (const [name, [fields, ...rules]] of Object.entries(CASES)) {
  test(`the chaos checker ${rules.length === 0 ? 'accepts' : 'reports'} ${name}`, () => {
    const history = {
      ...emptyLedger(),
      items: [ITEM],
      deliveries: [DELIVERY],
      runs: {},
      jobs: { mail: JOB },
      ...fields,
    };

    assert.deepEqual(
      checkLedger(history, history).map(({ rule }) => rule),
      rules,
    );
  });
}

test('an expected failure excuses only its own rule and symptom, in its own circumstance', () => {
  const finding = { rule: 'order', text: 'b overtook a', circumstances: ['previous-release'] } as const;
  const known = [
    { circumstance: 'previous-release', rule: 'order', symptom: /overtook/, behaviour: 'reorders' },
  ] as const;

  assert.equal(expectedFailureOf(finding, known), 'reorders');
  assert.equal(expectedFailureOf({ ...finding, rule: 'repeat' }, known), undefined);
  assert.equal(expectedFailureOf({ ...finding, text: 'a and b overlapped' }, known), undefined);
  assert.equal(expectedFailureOf({ ...finding, circumstances: [] }, known), undefined);
});

test('the faults of the previous release are not excused in a later one', () => {
  assert.equal(
    LATEST_RELEASE,
    '997759ef7',
    'revise `previous-release`, `previous-level`, `hasOldNodes` and `rollsBack`',
  );
});

test('the chaos checks import no product code, directly or indirectly', () => {
  const names = readdirSync(new URL('.', import.meta.url)).filter((name) => /(?<!\.test)\.js$/.test(name));
  const modules = new Set(names.map((name) => new URL(name, import.meta.url).href));

  for (const module of modules)
    for (const [path] of readFileSync(new URL(module), 'utf8').matchAll(/(?<=from ['"])\.[^'"]+/g))
      modules.add(new URL(path, module).href);

  assert.ok(modules.size > names.length);
  assert.deepEqual(
    [...modules].filter((module) => module.includes('/dist/src/')),
    [],
  );
});
