/** Notification settings. Those that Dkron also has keep its names and meanings. */
import { type Row, type SettingsOf, served, text } from './row.ts';
import { integer, readWebAddress } from './text.ts';

export const MESSAGE_SETTINGS = {
  'messages-file': told('messagesFile', 'FILE', {
    allowed: 'a JSON file',
    help: 'file with notification receivers and routing rules',
    meaning:
      'file with notification receivers and the rules that route jobs to them; see [notifications](../notifications.md). Reloaded on SIGHUP',
  }),
  'public-url': {
    ...told('publicUrl', 'URL', {
      allowed: 'an address that begins with http:// or https://',
      help: "base URL of the web UI for links in notifications; defaults to the server's address",
    }),
    read: readWebAddress,
  },
  'mail-host': told('mailHost', 'HOST', {
    allowed: 'a host name, with --mail-from',
    help: "SMTP server; if set, a job's owner gets an email after each run",
    meaning:
      "SMTP server; TLS is used if it is offered. If set, a job's `owner_email` gets an email after each run, unless rules or the job specify otherwise. The certificate is verified on port 465 and when logging in to a remote server; otherwise any certificate is accepted",
  }),
  'mail-port': {
    ...told('mailPort', 'PORT', {
      allowed: '1 to 65535',
      help: 'SMTP port: 587 or 25, or 465 for implicit TLS',
    }),
    standards: served('587'),
    read: integer(1, 65_535),
  },
  'mail-username': told('mailUsername', 'NAME', {
    allowed: 'a name, with --mail-password-file or --mail-password',
    help: 'SMTP user name',
  }),
  'mail-password-file': told('mailPasswordFile', 'FILE', {
    allowed: 'a file, with --mail-username',
    help: 'file containing the SMTP password',
  }),
  // A secret, as webhook URLs may be too: never log it.
  'mail-password': told('mailPassword', 'TEXT', {
    allowed: 'a password, with --mail-username',
    help: 'SMTP password, as in Dkron; prefer --mail-password-file, because other users can see command lines',
  }),
  'mail-from': told('mailFrom', 'ADDRESS', { allowed: 'a mail address', help: 'sender address for emails' }),
  'mail-payload': told('mailPayload', 'TEMPLATE', {
    allowed: 'a template',
    help: 'email body template, with variables such as {{.JobName}}; defaults to a summary and the end of the output',
  }),
  'mail-subject-prefix': {
    ...told('mailSubjectPrefix', 'TEXT', { allowed: 'a text', help: 'prefix for email subjects' }),
    standards: served('[Carillon] '),
  },
  'webhook-endpoint': told('webhookEndpoint', 'URL', {
    allowed: 'an address that begins with http:// or https://',
    help: 'webhook URL to call after each run',
  }),
  'webhook-payload': told('webhookPayload', 'TEMPLATE', {
    allowed: 'a template',
    help: 'body template for that webhook, with variables such as {{.JobName}}; defaults to JSON',
  }),
  'webhook-headers': {
    ...told('webhookHeaders', 'HEADER', {
      allowed: '"Name: value", any number of times',
      help: 'HTTP header for that webhook (repeatable)',
    }),
    isRepeatable: true,
  },
  'pre-webhook-endpoint': told('preWebhookEndpoint', 'URL', {
    allowed: 'an address that begins with http:// or https://',
    help: 'webhook URL to call when each run starts',
  }),
  'pre-webhook-payload': told('preWebhookPayload', 'TEMPLATE', {
    allowed: 'a template',
    help: 'body template for that webhook, with variables such as {{.JobName}}; defaults to JSON',
  }),
  'pre-webhook-headers': {
    ...told('preWebhookHeaders', 'HEADER', {
      allowed: '"Name: value", any number of times',
      help: 'HTTP header for that webhook (repeatable)',
    }),
    isRepeatable: true,
  },
  'webhook-secret-file': told('webhookSecretFile', 'FILE', {
    allowed: 'a file that holds a key',
    help: 'file containing the key that signs webhooks and requests from the http processor',
  }),
  'cronitor-endpoint': told('cronitorEndpoint', 'URL', {
    allowed: 'an address that begins with http:// or https://',
    help: 'Cronitor URL to ping when each run starts and finishes',
  }),
} as const satisfies Record<string, Row>;

export type MessageSettings = SettingsOf<typeof MESSAGE_SETTINGS>;

function told<const Key extends string>(key: Key, placeholder: string, words: Parameters<typeof text>[3]) {
  return { ...text(key, placeholder, served(''), words), isLive: true } as const;
}
