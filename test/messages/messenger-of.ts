import assert from 'node:assert/strict';
import type { ValidationError } from '../../src/base/errors.ts';
import { SystemClock } from '../../src/base/system-clock.ts';
import type { Clock } from '../../src/base/time.ts';
import type { Json } from '../../src/jobs/field-kinds.ts';
import { createIntlZones } from '../../src/jobs/intl-zones.ts';
import { NotificationSender } from '../../src/messages/messenger.ts';
import { buildNotificationConfig, type NotificationSettings } from '../../src/messages/open-post.ts';
import { sendMail } from '../../src/messages/system-mail.ts';
import { sendPost } from '../../src/messages/system-post.ts';
import { NO_MESSAGES } from './sample-message.ts';

const SETTINGS: NotificationSettings = {
  ...NO_MESSAGES,
  publicUrl: 'https://jobs.example.org',
  mailSubjectPrefix: '[Carillon] ',
};

/** A messenger as servers have it. `file`: the rules. */
export function messengerOf(
  settings: Partial<NotificationSettings>,
  file: Json = null,
  clock: Clock = new SystemClock({ unref: true }),
) {
  const faults: ValidationError[] = [];
  const post = buildNotificationConfig({ ...SETTINGS, ...settings }, file, faults);
  assert.deepEqual(faults, []);
  const published: (readonly [string, string])[] = [];
  const publish = async (subject: string, payload: string) => void published.push([subject, payload]);
  const tools = { post: sendPost, publish, cluster: 'main' };
  const sender = new NotificationSender(post, { nodeName: 's1', zones: createIntlZones(), clock, tools, sendMail });
  return { sender, published };
}
