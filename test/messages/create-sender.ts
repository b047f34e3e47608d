import assert from 'node:assert/strict';
import type { Clock } from '../../src/base/clock.ts';
import type { ValidationError } from '../../src/base/errors.ts';
import { SystemClock } from '../../src/base/system-clock.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import type { Json } from '../../src/jobs/values/field-types.ts';
import { buildNotificationConfig, type NotificationSettings } from '../../src/messages/config.ts';
import { NotificationSender } from '../../src/messages/sender.ts';
import { sendMail } from '../../src/messages/system-smtp.ts';
import { sendPost } from '../../src/messages/system-webhook.ts';
import { NO_NOTIFICATIONS } from './sample-notification.ts';

const SETTINGS: NotificationSettings = {
  ...NO_NOTIFICATIONS,
  publicUrl: 'https://jobs.example.org',
  mailSubjectPrefix: '[Carillon] ',
};

/** Creates a notification sender as a server does. `file` is the content of the rules file. */
export function createSender(
  settings: Partial<NotificationSettings>,
  file: Json = null,
  clock: Clock = new SystemClock({ unref: true }),
) {
  const errors: ValidationError[] = [];
  const config = buildNotificationConfig({ ...SETTINGS, ...settings }, file, errors);
  assert.deepEqual(errors, []);
  const published: (readonly [string, string])[] = [];
  const publish = async (subject: string, payload: string) => void published.push([subject, payload]);
  const warnings: string[] = [];
  const warn = (text: string, fields?: object) => void warnings.push(`${text} ${JSON.stringify(fields)}`);
  const tools = { post: sendPost, publish, log: { warn }, cluster: 'main' };
  const sender = new NotificationSender(config, { nodeName: 's1', zones: createIntlZones(), clock, tools, sendMail });
  return { sender, published, warnings };
}
