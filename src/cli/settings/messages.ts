/** Notification settings. Those that Dkron also has keep its names and meanings. */
import { type Row, type SettingsOf, served, text } from './row.ts';
import { integer, readWebAddress } from './text.ts';

export const MESSAGE_SETTINGS = {
  'messages-file': told('messagesFile', 'FILE', {
    allowed: 'a JSON file',
    help: 'file with the receivers of messages, and rules for them',
    meaning:
      'receivers of messages, and rules that say which jobs they receive messages about; see [messages](../messages.md). SIGHUP reads it again',
  }),
  'public-url': {
    ...told('publicUrl', 'URL', {
      allowed: 'an address that begins with http:// or https://',
      help: 'where people reach the web page, for links in messages; without it at the address of the server',
    }),
    read: readWebAddress,
  },
  'mail-host': told('mailHost', 'HOST', {
    allowed: 'a host name, with --mail-from',
    help: 'server that takes mails (SMTP); with it the owner of a job gets one at the end of each run',
    meaning:
      'the server that takes mails, by SMTP with TLS where it offers that. With it the `owner_email` of a job gets a mail at the end of each run, unless rules or the job say something else. To log in on another machine, and on port 465, its certificate must be trusted; otherwise any will do',
  }),
  'mail-port': {
    ...told('mailPort', 'PORT', {
      allowed: '1 to 65535',
      help: 'its port: 587 or 25, or 465 for TLS from the first byte',
    }),
    standards: served('587'),
    read: integer(1, 65_535),
  },
  'mail-username': told('mailUsername', 'NAME', {
    allowed: 'a name, with --mail-password-file or --mail-password',
    help: 'user of the mail server',
  }),
  'mail-password-file': told('mailPasswordFile', 'FILE', {
    allowed: 'a file, with --mail-username',
    help: 'file that holds the password for the mail server',
  }),
  // A secret, as webhook URLs may be too: never log it.
  'mail-password': told('mailPassword', 'TEXT', {
    allowed: 'a password, with --mail-username',
    help: 'the password itself, as Dkron has it; others on the machine can read command lines',
  }),
  'mail-from': told('mailFrom', 'ADDRESS', { allowed: 'a mail address', help: 'sender of the mails' }),
  'mail-payload': told('mailPayload', 'TEMPLATE', {
    allowed: 'a template',
    help: 'text of the mails, with variables such as {{.JobName}}; without it the facts and the end of the output',
  }),
  'mail-subject-prefix': {
    ...told('mailSubjectPrefix', 'TEXT', { allowed: 'a text', help: 'stands before the subject of each mail' }),
    standards: served('[Carillon] '),
  },
  'webhook-endpoint': told('webhookEndpoint', 'URL', {
    allowed: 'an address that begins with http:// or https://',
    help: 'address that gets a request at the end of each run',
  }),
  'webhook-payload': told('webhookPayload', 'TEMPLATE', {
    allowed: 'a template',
    help: 'body of that request, with variables such as {{.JobName}}; without it JSON',
  }),
  'webhook-headers': {
    ...told('webhookHeaders', 'HEADER', {
      allowed: '"Name: value", any number of times',
      help: 'header of that request, repeatable',
    }),
    isRepeatable: true,
  },
  'pre-webhook-endpoint': told('preWebhookEndpoint', 'URL', {
    allowed: 'an address that begins with http:// or https://',
    help: 'address that gets a request at the start of each run',
  }),
  'pre-webhook-payload': told('preWebhookPayload', 'TEMPLATE', {
    allowed: 'a template',
    help: 'body of that request, with variables such as {{.JobName}}; without it JSON',
  }),
  'pre-webhook-headers': {
    ...told('preWebhookHeaders', 'HEADER', {
      allowed: '"Name: value", any number of times',
      help: 'header of that request, repeatable',
    }),
    isRepeatable: true,
  },
  'webhook-secret-file': told('webhookSecretFile', 'FILE', {
    allowed: 'a file that holds a key',
    help: 'file that holds the key by which webhooks and the processor http are signed',
  }),
  'cronitor-endpoint': told('cronitorEndpoint', 'URL', {
    allowed: 'an address that begins with http:// or https://',
    help: 'address of Cronitor, which is pinged at the start and the end of each run',
  }),
} as const satisfies Record<string, Row>;

export type MessageSettings = SettingsOf<typeof MESSAGE_SETTINGS>;

function told<const Key extends string>(key: Key, placeholder: string, words: Parameters<typeof text>[3]) {
  return { ...text(key, placeholder, served(''), words), isLive: true } as const;
}
