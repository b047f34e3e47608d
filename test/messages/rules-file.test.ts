import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ValidationError } from '../../src/base/errors.ts';
import type { Notify } from '../../src/jobs/fields/notify.ts';
import type { Happening } from '../../src/jobs/happening.ts';
import type { Json } from '../../src/jobs/values/field-types.ts';
import { buildNotificationConfig, type NotificationSettings } from '../../src/messages/config.ts';
import type { JobNotification } from '../../src/messages/notification.ts';
import { recipientsOf, storedSubscriptions } from '../../src/messages/routing.ts';
import {
  type Audience,
  matchingSubscriptions,
  type NotificationSubscription,
} from '../../src/messages/subscriptions.ts';
import { NO_MESSAGES, sampleMessage } from './sample-notification.ts';

const HOOK = 'http://127.0.0.1:9/';
const SETTINGS: NotificationSettings = { ...NO_MESSAGES, mailHost: '127.0.0.1' };

function open(file: Json, settings: Partial<NotificationSettings> = {}) {
  const faults: ValidationError[] = [];
  const post = buildNotificationConfig({ ...SETTINGS, ...settings }, file, faults);
  return { post, faults };
}

function told(
  file: Json,
  happening: Happening,
  job: Partial<JobNotification['job']> = {},
  change: Partial<JobNotification> = {},
) {
  const { post, faults } = open(file);
  assert.deepEqual(faults, []);
  return recipientsOf(post, sampleMessage({ happening, ...change }, job));
}

/** As the state sees it. */
function readersOf(
  wishes: readonly NotificationSubscription[],
  happening: Happening,
  job: JobNotification['job'],
): ReadonlySet<Audience> {
  return new Set(matchingSubscriptions(wishes, { happening }, job).map(({ readers }) => readers));
}

const FILE: Json = {
  receivers: { ops: { type: 'slack', url: HOOK }, dog: { type: 'healthchecks', url: HOOK } },
  rules: [
    { labels: { env: 'prod' }, to: ['ops', 'bob@example.org, Carl <carl@example.org>'] },
    { labels: { env: '!test' }, on: 'Succeeded', to: 'dog' },
  ],
};

test('rules say by label who is told, and owners hear of each end as in Dkron', () => {
  assert.deepEqual(told(FILE, 'failed'), ['ops', 'bob@example.org', 'carl@example.org', 'ann@example.org']);
  assert.deepEqual(told(FILE, 'succeeded'), ['dog', 'ann@example.org']);
  assert.deepEqual(told(FILE, 'missed', { labels: { env: 'test' } }), []);
  assert.deepEqual(told(FILE, 'succeeded', { labels: { env: 'test' } }), ['ann@example.org']);
});

test('a rule that names the owner takes the place of the mails at each end', () => {
  const file = { rules: [{ on: ['failed'], to: ['owner'] }] };

  assert.deepEqual(told(file, 'failed'), ['ann@example.org']);
  assert.deepEqual(told(file, 'succeeded'), []);
});

test('what a job says itself adds to the rules, and says when its owner is told', () => {
  const notify = { on: ['failed'], to: ['ops', 'eve@example.org'] } as const;
  const job = { notify };

  assert.deepEqual(told(FILE, 'failed', job), ['ops', 'bob@example.org', 'carl@example.org', 'eve@example.org']);
  assert.deepEqual(told(FILE, 'succeeded', job), ['dog']);
  assert.deepEqual(told({}, 'failed', { notify: {} }), ['ann@example.org']);
});

test('people get a summary in place of what is too much, programs get each message', () => {
  const file = { receivers: { dog: { type: 'webhook', url: HOOK } }, rules: [{ to: ['dog', 'bob@example.org'] }] };
  const job = { ownerEmail: '' };

  assert.deepEqual(told(file, 'failed', job, { isForPrograms: true }), ['dog']);
  assert.deepEqual(told(file, 'summary', job, { summed: 'failed' }), ['bob@example.org']);
});

test('the leader hears what the rules want: nothing where nobody is told', () => {
  const { job } = sampleMessage();
  const wishes = storedSubscriptions(open(FILE).post);

  assert.deepEqual([...readersOf(wishes, 'failed', job)], ['people']);
  assert.deepEqual([...readersOf(wishes, 'succeeded', { ...job, ownerEmail: '' })], ['programs']);
  assert.deepEqual([...readersOf(wishes, 'started', job)], []);
  assert.deepEqual(storedSubscriptions(open(null, { mailHost: '' }).post), []);
});

test('the leader hears that a job wants its own watchdog to be told of each start and end', () => {
  const wishes = storedSubscriptions(open({ receivers: { dog: { type: 'healthchecks', url: HOOK } } }).post);
  const { job } = sampleMessage({}, { notify: { to: ['dog', 'eve@example.org'] }, ownerEmail: '' });

  assert.deepEqual([...readersOf(wishes, 'succeeded', job)], ['programs']);
  assert.deepEqual([...readersOf(wishes, 'recovered', job)], ['people']);
  assert.deepEqual([...readersOf(wishes, 'succeeded', { ...job, notify: null })], []);
});

test('a rule takes its words as people write them', () => {
  const file = {
    receivers: { ops: { type: 'Slack', url: HOOK } },
    rules: [{ on: 'Failed, NOT_STARTED', to: 'ops; "Doe, Jane" <jane@example.org>' }],
  };

  assert.deepEqual(told(file, 'failed', { ownerEmail: '' }), ['ops', 'jane@example.org']);
  assert.deepEqual(told(file, 'not-started', { ownerEmail: '' }), ['ops', 'jane@example.org']);
  assert.deepEqual(told(file, 'missed', { ownerEmail: '' }), []);
});

test('the state writes a message for people if the messenger has people to send it to, and only then', () => {
  const files: readonly Json[] = [null, FILE, { rules: [{ on: ['failed'], to: ['owner'] }] }];
  const jobs: readonly Partial<JobNotification['job']>[] = [
    {},
    { ownerEmail: 'Ann' },
    ...[{}, { on: ['failed'] }, { on: ['succeeded'], to: ['ops'] }, { to: ['owner', 'dog'] }].flatMap((notify) => [
      { notify: notify as Notify },
      { notify: notify as Notify, ownerEmail: '', labels: {} },
    ]),
  ];
  for (const file of files) {
    const { post } = open(file);
    for (const change of jobs) {
      for (const happening of ['started', 'succeeded', 'failed', 'missed'] as const) {
        const message = sampleMessage({ happening }, change);
        const toPrograms = recipientsOf(post, { ...message, isForPrograms: true });
        const toPeople = recipientsOf(post, message).filter((name) => !toPrograms.includes(name));
        const wanted = readersOf(storedSubscriptions(post), happening, message.job);

        const named = JSON.stringify([file, change, happening]);
        assert.deepEqual(
          [wanted.has('people'), wanted.has('programs')],
          [toPeople.length > 0, toPrograms.length > 0],
          named,
        );
      }
    }
  }
});

const FAULTY: readonly (readonly [file: Json, fault: string])[] = [
  [[], 'messages-file: is not an object'],
  [{ rule: [] }, 'messages-file: has "rule", which is not known (did you mean rules?)'],
  [
    { receivers: { ops: { type: 'slak', url: HOOK } } },
    'messages-file.receivers.ops.type: is "slak", which is not known (did you mean slack?)',
  ],
  [{ receivers: { ops: { type: 'slack' } } }, 'messages-file.receivers.ops.url: the receiver needs it'],
  [{ receivers: { ops: { type: 'slack', url: 'ftp://x' } } }, 'messages-file.receivers.ops.url: is not a valid URL'],
  [
    { receivers: { ops: { type: 'slack', url: HOOK, chanel: 'x' } } },
    'messages-file.receivers.ops.chanel: is not known',
  ],
  [{ receivers: { owner: { type: 'nats' } } }, 'messages-file.receivers.owner: is reserved for email recipients'],
  [
    { receivers: { constructor: { type: 'constructor' } } },
    'messages-file.receivers.constructor.type: is "constructor", which is not known',
  ],
  [{ rules: [{ to: ['opps'] }] }, 'messages-file.rules[0].to: names "opps", which is not known'],
  [
    { rules: [{ on: ['faild'], to: ['owner'] }] },
    'messages-file.rules[0].on: names "faild", which is not known (did you mean failed?)',
  ],
  [{ rules: [{ on: [], to: 'owner' }] }, 'messages-file.rules[0].on: is empty'],
  [{ rules: [{ to: 'opps, ann@example.org' }] }, 'messages-file.rules[0].to: names "opps", which is not known'],
  [{ rules: [{ on: ['failed'] }] }, 'messages-file.rules[0].to: is missing: the rule notifies nobody'],
];

test('a file of rules that cannot be used says what is wrong, and where', () => {
  for (const [file, expected] of FAULTY) {
    const { faults } = open(file);
    assert.deepEqual(
      faults.map(({ field, message }) => `${field}: ${message}`),
      [expected],
    );
  }
});

test("mistakes in Dkron's settings are told under their names, and secrets are not repeated", () => {
  const { faults } = open(null, {
    webhookEndpoint: 'hooks.example.org/secret',
    preWebhookEndpoint: HOOK,
    preWebhookPayload: '{{.JobNam}}',
    mailPayload: '{{range .Output}}',
    mailFrom: '',
  });

  assert.doesNotMatch(JSON.stringify(faults), /secret/);
  assert.deepEqual(
    faults.map(({ field }) => field),
    ['webhook-endpoint', 'pre-webhook-payload', 'mail-from', 'mail-payload'],
  );
});

test('a user of the mail server needs a password', () => {
  const { faults } = open(null, { mailUsername: 'me' });

  assert.deepEqual(
    faults.map(({ field, message }) => `${field} ${message}`),
    ['mail-password-file must be given, since mail-username is'],
  );
});

test('a rule that names an address needs a mail server', () => {
  const { faults } = open({ rules: [{ to: 'bob@example.org' }] }, { mailHost: '' });

  assert.deepEqual(
    faults.map(({ field }) => field),
    ['mail-host'],
  );
});
