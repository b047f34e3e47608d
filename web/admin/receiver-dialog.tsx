/** The form for a stored receiver. */
import { type ReactNode, useState } from 'react';
import type { ListedReceiver } from '../../src/api/notifications/schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { Field, FormDialog, nameFault, pairsIn } from './dialogs.tsx';

type Type = ListedReceiver['type'] | 'heartbeat';
type Option = readonly [field: string, label: string, hint: string];

export const TYPE_NAMES: Readonly<Record<Type, string>> = {
  slack: 'Slack',
  webhook: 'Webhook',
  email: 'Email',
  heartbeat: 'Heartbeat',
};

/** The first option of each type is required. */
const OPTIONS: Readonly<Record<Type, readonly [Option, ...Option[]]>> = {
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
const EVENTS: Option = ['on', 'Events', 'Such as incident or failed. Empty: problems and their end.'];
const LABELS: Option = ['labels', 'Job labels', 'Such as env=prod. Empty: all jobs.'];

interface ReceiverDialogProps {
  readonly known: readonly ListedReceiver[];
  readonly onSaved: (name: string) => void;
  readonly onClose: () => void;
}

export function ReceiverDialog({ known, onSaved, onClose }: ReceiverDialogProps): ReactNode {
  const [name, setName] = useState('');
  const [type, setType] = useState<Type>('slack');
  const [texts, setTexts] = useState<Readonly<Record<string, string>>>({});
  const [required, ...optional] = OPTIONS[type];
  const labels = pairsIn(texts['labels'] ?? '');
  const values = Object.fromEntries(
    [...OPTIONS[type], EVENTS].map(([field]) => [
      field,
      (isPassword(field) ? texts[field] : texts[field]?.trim()) || undefined,
    ]),
  );
  const isReplacing = known.some((receiver) => receiver.name === name);
  const isValid = name !== '' && (nameFault(name) ?? labels.fault) === undefined && values[required[0]] !== undefined;
  const body =
    type === 'heartbeat'
      ? { type: 'webhook', heartbeat: true, url: values['url'] }
      : { type, ...values, labels: labels.pairs };
  return (
    <FormDialog
      title="New receiver"
      yes={isReplacing ? 'Replace and test' : 'Save and test'}
      request={isValid ? { method: 'PUT', path: `/v1/receivers/${encodeSegment(name)}`, body } : undefined}
      onDone={() => onSaved(name)}
      onClose={onClose}
    >
      {(faultOf) => {
        const input = ([field, label, hint]: Option): ReactNode => (
          <Field
            key={field}
            label={label}
            value={texts[field] ?? ''}
            onChange={(value) => setTexts({ ...texts, [field]: value })}
            hint={hint}
            fault={(field === 'labels' ? labels.fault : undefined) ?? faultOf(field)}
            isPassword={isPassword(field)}
          />
        );
        return (
          <>
            <p>Saving sends a test notification.</p>
            <div className="pair">
              <Field
                label="Name"
                value={name}
                onChange={setName}
                hint={isReplacing ? 'This receiver exists, and will be replaced.' : 'Such as ops.'}
                fault={nameFault(name)}
              />
              <div className="field">
                <label htmlFor="receiver-type">Type</label>
                <select id="receiver-type" value={type} onChange={({ target }) => setType(target.value as Type)}>
                  {Object.entries(TYPE_NAMES).map(([value, text]) => (
                    <option key={value} value={value}>
                      {text}
                    </option>
                  ))}
                </select>
              </div>
            </div>
            {input(required)}
            {optional.length > 0 && <div className="pair">{optional.map(input)}</div>}
            {type !== 'heartbeat' && <div className="pair">{[EVENTS, LABELS].map(input)}</div>}
          </>
        );
      }}
    </FormDialog>
  );
}

function isPassword(field: string): boolean {
  return field === 'secret' || field === 'mail_password';
}
