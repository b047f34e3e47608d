/** The rules file routes notifications. A `happening` is an event type, and `programs` are automated receivers. */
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
import { NO_NOTIFICATIONS, sampleNotification } from './sample-notification.ts';

const WEBHOOK_URL = 'http://127.0.0.1:9/';
const SETTINGS: NotificationSettings = { ...NO_NOTIFICATIONS, mailHost: '127.0.0.1' };

function loadRules(file: Json, settings: Partial<NotificationSettings> = {}) {
  const errors: ValidationError[] = [];
  const config = buildNotificationConfig({ ...SETTINGS, ...settings }, file, errors);
  return { config, errors };
}

function recipientsFor(
  file: Json,
  happening: Happening,
  job: Partial<JobNotification['job']> = {},
  change: Partial<JobNotification> = {},
) {
  const { config, errors } = loadRules(file);
  assert.deepEqual(errors, []);
  return recipientsOf(config, sampleNotification({ happening, ...change }, job));
}

/** The audiences that the state machine derives from the subscriptions. */
function audiencesOf(
  subscriptions: readonly NotificationSubscription[],
  happening: Happening,
  job: JobNotification['job'],
): ReadonlySet<Audience> {
  return new Set(matchingSubscriptions(subscriptions, { happening }, job).map(({ readers }) => readers));
}

const RULES_FILE: Json = {
  receivers: { ops: { type: 'slack', url: WEBHOOK_URL }, dog: { type: 'healthchecks', url: WEBHOOK_URL } },
  rules: [
    { labels: { env: 'prod' }, to: ['ops', 'bob@example.org, Carl <carl@example.org>'] },
    { labels: { env: '!test' }, on: 'Succeeded', to: 'dog' },
  ],
};

test('notification rules select recipients by job label, and owners are notified of every finished run as in Dkron', () => {
  assert.deepEqual(recipientsFor(RULES_FILE, 'failed'), [
    'ops',
    'bob@example.org',
    'carl@example.org',
    'ann@example.org',
  ]);
  assert.deepEqual(recipientsFor(RULES_FILE, 'succeeded'), ['dog', 'ann@example.org']);
  assert.deepEqual(recipientsFor(RULES_FILE, 'missed', { labels: { env: 'test' } }), []);
  assert.deepEqual(recipientsFor(RULES_FILE, 'succeeded', { labels: { env: 'test' } }), ['ann@example.org']);
});

test("an owner who is listed in a rule gets only that rule's events, not the default emails", () => {
  const file = { rules: [{ on: ['failed'], to: ['owner'] }] };

  assert.deepEqual(recipientsFor(file, 'failed'), ['ann@example.org']);
  assert.deepEqual(recipientsFor(file, 'succeeded'), []);
});

test("a job's `notify` field adds recipients to those from the rules file, and controls when the job's owner is notified", () => {
  const notify = { on: ['failed'], to: ['ops', 'eve@example.org'] } as const;
  const job = { notify };

  assert.deepEqual(recipientsFor(RULES_FILE, 'failed', job), [
    'ops',
    'bob@example.org',
    'carl@example.org',
    'eve@example.org',
  ]);
  assert.deepEqual(recipientsFor(RULES_FILE, 'succeeded', job), ['dog']);
  assert.deepEqual(recipientsFor({}, 'failed', { notify: {} }), ['ann@example.org']);
});

test('throttled notifications go only to automated receivers such as webhooks, and their summary goes only to people', () => {
  const file = {
    receivers: { dog: { type: 'webhook', url: WEBHOOK_URL } },
    rules: [{ to: ['dog', 'bob@example.org'] }],
  };
  const job = { ownerEmail: '' };

  assert.deepEqual(recipientsFor(file, 'failed', job, { isForPrograms: true }), ['dog']);
  assert.deepEqual(recipientsFor(file, 'summary', job, { summed: 'failed' }), ['bob@example.org']);
});

test('the event subscriptions stored in the cluster match the notification rules, and are empty if there are no recipients', () => {
  const { job } = sampleNotification();
  const subscriptions = storedSubscriptions(loadRules(RULES_FILE).config);

  assert.deepEqual([...audiencesOf(subscriptions, 'failed', job)], ['people']);
  assert.deepEqual([...audiencesOf(subscriptions, 'succeeded', { ...job, ownerEmail: '' })], ['programs']);
  assert.deepEqual([...audiencesOf(subscriptions, 'started', job)], []);
  assert.deepEqual(storedSubscriptions(loadRules(null, { mailHost: '' }).config), []);
});

test("the event subscriptions stored in the cluster include a heartbeat monitor listed in a job's `notify` field", () => {
  const subscriptions = storedSubscriptions(
    loadRules({ receivers: { dog: { type: 'healthchecks', url: WEBHOOK_URL } } }).config,
  );
  const { job } = sampleNotification({}, { notify: { to: ['dog', 'eve@example.org'] }, ownerEmail: '' });

  assert.deepEqual([...audiencesOf(subscriptions, 'succeeded', job)], ['programs']);
  assert.deepEqual([...audiencesOf(subscriptions, 'recovered', job)], ['people']);
  assert.deepEqual([...audiencesOf(subscriptions, 'succeeded', { ...job, notify: null })], []);
});

test('rules accept mixed case and lists separated by commas or semicolons', () => {
  const file = {
    receivers: { ops: { type: 'Slack', url: WEBHOOK_URL } },
    rules: [{ on: 'Failed, NOT_STARTED', to: 'ops; "Doe, Jane" <jane@example.org>' }],
  };

  assert.deepEqual(recipientsFor(file, 'failed', { ownerEmail: '' }), ['ops', 'jane@example.org']);
  assert.deepEqual(recipientsFor(file, 'not-started', { ownerEmail: '' }), ['ops', 'jane@example.org']);
  assert.deepEqual(recipientsFor(file, 'missed', { ownerEmail: '' }), []);
});

test('the state machine creates a notification for people or for automated receivers exactly when the rules select such recipients', () => {
  const files: readonly Json[] = [null, RULES_FILE, { rules: [{ on: ['failed'], to: ['owner'] }] }];
  const jobs: readonly Partial<JobNotification['job']>[] = [
    {},
    { ownerEmail: 'Ann' },
    ...[{}, { on: ['failed'] }, { on: ['succeeded'], to: ['ops'] }, { to: ['owner', 'dog'] }].flatMap((notify) => [
      { notify: notify as Notify },
      { notify: notify as Notify, ownerEmail: '', labels: {} },
    ]),
  ];
  for (const file of files) {
    const { config } = loadRules(file);
    for (const change of jobs) {
      for (const happening of ['started', 'succeeded', 'failed', 'missed'] as const) {
        const message = sampleNotification({ happening }, change);
        const toPrograms = recipientsOf(config, { ...message, isForPrograms: true });
        const toPeople = recipientsOf(config, message).filter((name) => !toPrograms.includes(name));
        const audiences = audiencesOf(storedSubscriptions(config), happening, message.job);

        const description = JSON.stringify([file, change, happening]);
        assert.deepEqual(
          [audiences.has('people'), audiences.has('programs')],
          [toPeople.length > 0, toPrograms.length > 0],
          description,
        );
      }
    }
  }
});

const INVALID_FILES: readonly (readonly [file: Json, fault: string])[] = [
  [[], 'notifications-file: is not an object'],
  [{ rule: [] }, 'notifications-file: has "rule", which is not known (did you mean rules?)'],
  [
    { receivers: { ops: { type: 'slak', url: WEBHOOK_URL } } },
    'notifications-file.receivers.ops.type: is "slak", which is not known (did you mean slack?)',
  ],
  [{ receivers: { ops: { type: 'slack' } } }, 'notifications-file.receivers.ops.url: the receiver needs it'],
  [
    { receivers: { ops: { type: 'slack', url: 'ftp://x' } } },
    'notifications-file.receivers.ops.url: is not a valid URL',
  ],
  [
    { receivers: { ops: { type: 'slack', url: WEBHOOK_URL, chanel: 'x' } } },
    'notifications-file.receivers.ops.chanel: is not known',
  ],
  [{ receivers: { owner: { type: 'nats' } } }, 'notifications-file.receivers.owner: is reserved for email recipients'],
  [
    { receivers: { constructor: { type: 'constructor' } } },
    'notifications-file.receivers.constructor.type: is "constructor", which is not known',
  ],
  [{ rules: [{ to: ['opps'] }] }, 'notifications-file.rules[0].to: names "opps", which is not known'],
  [
    { rules: [{ on: ['faild'], to: ['owner'] }] },
    'notifications-file.rules[0].on: names "faild", which is not known (did you mean failed?)',
  ],
  [{ rules: [{ on: [], to: 'owner' }] }, 'notifications-file.rules[0].on: is empty'],
  [{ rules: [{ to: 'opps, ann@example.org' }] }, 'notifications-file.rules[0].to: names "opps", which is not known'],
  [{ rules: [{ on: ['failed'] }] }, 'notifications-file.rules[0].to: is missing: the rule notifies nobody'],
];

test('an invalid rules file is rejected with the field and the reason', () => {
  for (const [file, expected] of INVALID_FILES) {
    const { errors } = loadRules(file);
    assert.deepEqual(
      errors.map(({ field, message }) => `${field}: ${message}`),
      [expected],
    );
  }
});

test('errors in Dkron-compatible settings identify the setting without revealing secrets', () => {
  const { errors } = loadRules(null, {
    webhookEndpoint: 'hooks.example.org/secret',
    preWebhookEndpoint: WEBHOOK_URL,
    preWebhookPayload: '{{.JobNam}}',
    mailPayload: '{{range .Output}}',
    mailFrom: '',
  });

  assert.doesNotMatch(JSON.stringify(errors), /secret/);
  assert.deepEqual(
    errors.map(({ field }) => field),
    ['webhook-endpoint', 'pre-webhook-payload', 'mail-from', 'mail-payload'],
  );
});

test('an SMTP username requires a password', () => {
  const { errors } = loadRules(null, { mailUsername: 'me' });

  assert.deepEqual(
    errors.map(({ field, message }) => `${field} ${message}`),
    ['mail-password-file must be given, since mail-username is'],
  );
});

test('a rule with an email address requires an SMTP server', () => {
  const { errors } = loadRules({ rules: [{ to: 'bob@example.org' }] }, { mailHost: '' });

  assert.deepEqual(
    errors.map(({ field }) => field),
    ['mail-host'],
  );
});
