/** The values of the receiver form, and the request that saves them. */
import type { ListedReceiver } from '../../src/api/notifications/schemas.ts';
import { ALL_PROBLEMS, INCIDENT_EVENTS, PROBLEM_EVENTS } from '../../src/jobs/happening.ts';
import { CLUSTER_EVENT_NAMES } from '../../src/jobs/problems/cluster-events.ts';
import { encodeSegment } from '../api/client.ts';
import type { WriteRequest } from '../api/queries.ts';
import { pairsOf } from '../format/text.ts';
import { nameFault, pairsIn } from './dialogs.tsx';

export type Type = ListedReceiver['type'] | 'heartbeat';
export type EventChoice = 'default' | 'incident' | typeof ALL_PROBLEMS | 'selected';
export type Option = readonly [field: string, label: string, hint: string];

export const TYPE_NAMES: Readonly<Record<Type, string>> = {
  slack: 'Slack',
  webhook: 'Webhook',
  email: 'Email',
  heartbeat: 'Heartbeat',
};

/** The first option of each type is required. */
export const OPTIONS: Readonly<Record<Type, readonly [Option, ...Option[]]>> = {
  slack: [['url', 'URL', 'An incoming webhook of Slack, Mattermost or Rocket.Chat.']],
  webhook: [
    ['url', 'URL', 'Each event is posted to it as JSON.'],
    ['headers', 'Header', 'Optional, such as Authorization: Bearer KEY.'],
    ['secret', 'Signing key', 'Optional, for Standard Webhooks.'],
  ],
  heartbeat: [
    ['url', 'URL', 'Pinged every minute while the cluster works. Its monitor alerts you when the pings stop.'],
  ],
  email: [
    ['to', 'Address', 'One email address.'],
    ['mail_host', 'SMTP server', 'Empty: the servers’ mail settings.'],
    ['mail_port', 'Port', 'Empty: 587.'],
    ['mail_username', 'User', 'Empty: no login.'],
    ['mail_password', 'Password', ''],
    ['mail_from', 'Sender', 'Empty: the address above.'],
  ],
};

const ALL_PROBLEM_EVENTS = [...INCIDENT_EVENTS, ...CLUSTER_EVENT_NAMES];

export interface ReceiverForm {
  readonly name: string;
  readonly type: Type;
  /** The options and `labels`. */
  readonly texts: Readonly<Record<string, string>>;
  readonly choice: EventChoice;
  /** The events of the choice `selected`. Absent until it is first chosen. */
  readonly events?: readonly string[];
  /** Whether the options are entered. The server never returns them, and replaces them only as a whole. */
  readonly hasDestination: boolean;
  /** Only jobs that list it in `notify.to` notify it. */
  readonly isOptIn: boolean;
  readonly mailsOwners: boolean;
}

export function formOf(stored: ListedReceiver | undefined): ReceiverForm {
  if (stored === undefined)
    return {
      name: '',
      type: 'slack',
      texts: {},
      choice: 'default',
      hasDestination: true,
      isOptIn: false,
      mailsOwners: false,
    };
  const { name, type, target, on, labels, heartbeat = false, mail_owners: mailsOwners = false } = stored;
  const choice = choiceOf(stored);
  return {
    name,
    type: heartbeat ? 'heartbeat' : type,
    texts: {
      labels: pairsOf(labels).join(', '),
      to: type === 'email' ? target : '',
    },
    choice,
    ...(choice === 'selected' && { events: on }),
    hasDestination: heartbeat,
    isOptIn: on.length === 0,
    mailsOwners,
  };
}

function choiceOf({ type, on }: ListedReceiver): EventChoice {
  if (on.length === 0) return type === 'webhook' ? ALL_PROBLEMS : 'incident';
  if (on.join() === 'incident') return 'incident';
  return on.join() === ALL_PROBLEM_EVENTS.join() ? ALL_PROBLEMS : 'selected';
}

/** The events that the form's choice stands for. */
export function eventListOf({ type, choice, events = [] }: ReceiverForm): readonly string[] {
  if (choice === 'selected') return events;
  if (choice === ALL_PROBLEMS) return ALL_PROBLEM_EVENTS;
  return choice === 'default' && type === 'webhook' ? [...PROBLEM_EVENTS, ...CLUSTER_EVENT_NAMES] : ['incident'];
}

/** Returns undefined while the form is incomplete, invalid or unchanged. */
export function requestOf(form: ReceiverForm, stored: ListedReceiver | undefined): WriteRequest | undefined {
  const { name, type, texts, isOptIn, mailsOwners } = form;
  const path = `/v1/receivers/${encodeSegment(name)}`;
  const before = formOf(stored);
  const keepsLabels = isOptIn || texts['labels'] === before.texts['labels'];
  const { pairs: labels, fault } = keepsLabels
    ? { pairs: before.texts['labels'] ? stored?.labels : undefined, fault: undefined }
    : pairsIn(texts['labels'] ?? '');
  const on = eventsOf(form);
  const keepsEvents = isSameList(on, eventsOf(before));
  if (name === '' || (on === '' && type !== 'heartbeat') || (nameFault(name) ?? fault) !== undefined) return undefined;
  if (!form.hasDestination) {
    const body = {
      ...(!keepsEvents && { on }),
      ...(!keepsLabels && (labels === undefined ? { all_jobs: true } : { labels })),
      ...(mailsOwners !== before.mailsOwners && { mail_owners: mailsOwners }),
    };
    return Object.keys(body).length === 0 ? undefined : { method: 'PATCH', path, body };
  }
  const options = Object.fromEntries(
    OPTIONS[type].map(([field]) => [field, (isPassword(field) ? texts[field] : texts[field]?.trim()) || undefined]),
  );
  const [[required]] = OPTIONS[type];
  if (options[required] === undefined) return undefined;
  const route = type === 'heartbeat' ? { type: 'webhook', heartbeat: true } : { type, on, labels };
  return {
    method: 'PUT',
    path,
    body: { ...route, ...options, ...(type === 'email' && mailsOwners && { mail_owners: true }) },
  };
}

/** The value of `on`. Undefined leaves the choice to the server. */
function eventsOf(form: ReceiverForm): string | undefined {
  if (form.isOptIn) return 'none';
  return form.choice === 'default' ? undefined : eventListOf(form).join();
}

function isSameList(left = '', right = ''): boolean {
  return left.split(',').sort().join() === right.split(',').sort().join();
}

export function isPassword(field: string): boolean {
  return field === 'secret' || field === 'mail_password';
}
