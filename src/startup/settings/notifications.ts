/** Notification settings. Those that Dkron also has keep its names and meanings. */
import { forServers, type SettingDefinition, type SettingsOf, text } from './definition.ts';
import { integer, readWebAddress } from './parsers.ts';

export const NOTIFICATION_SETTINGS = {
  'messages-file': reloadable('messagesFile', 'FILE', {
    allowed: 'a JSON file',
    help: 'file with notification receivers and routing rules',
    meaning:
      'file with notification receivers and the rules that route jobs to them; see [notifications](../notifications.md). Reloaded on SIGHUP. Its old name, `messages-file`, also works',
  }),
  'public-url': {
    ...reloadable('publicUrl', 'URL', {
      allowed: 'an address that begins with http:// or https://',
      help: 'base URL of the web UI for single sign-on and for links in notifications',
    }),
    read: readWebAddress,
  },
  'link-url': {
    ...text('linkUrl', 'URL', forServers(''), {
      allowed: 'an address that begins with http:// or https://',
      help: "base URL for links in notifications if public-url is not set; defaults to the server's address",
      meaning:
        "base URL for links in notifications if `public-url` is not set; defaults to the server's address. The CLI reads the environment variables of both settings for its links to the manual",
    }),
    read: readWebAddress,
  },
  'mail-host': reloadable('mailHost', 'HOST', {
    allowed: 'a host name, with --mail-from',
    help: "SMTP server; if set, a job's owner gets an email after each run",
    meaning:
      "SMTP server; TLS is used if it is offered. If set, a job's `owner_email` gets an email after each run, unless rules or the job specify otherwise. The certificate is verified on port 465 and when logging in to a remote server; otherwise any certificate is accepted",
  }),
  'mail-port': {
    ...reloadable('mailPort', 'PORT', {
      allowed: '1 to 65535',
      help: 'SMTP port: 587 or 25, or 465 for implicit TLS',
    }),
    standards: forServers('587'),
    read: integer(1, 65_535),
  },
  'mail-username': reloadable('mailUsername', 'NAME', {
    allowed: 'a name, with --mail-password-file or --mail-password',
    help: 'SMTP user name',
  }),
  'mail-password-file': reloadable('mailPasswordFile', 'FILE', {
    allowed: 'a file, with --mail-username',
    help: 'file containing the SMTP password',
  }),
  // A secret, as webhook URLs may be too: never log it.
  'mail-password': reloadable('mailPassword', 'TEXT', {
    allowed: 'a password, with --mail-username',
    help: 'SMTP password, as in Dkron; prefer --mail-password-file, because other users can see command lines',
  }),
  'mail-from': reloadable('mailFrom', 'ADDRESS', { allowed: 'a mail address', help: 'sender address for emails' }),
  'mail-payload': reloadable('mailPayload', 'TEMPLATE', {
    allowed: 'a template',
    help: 'email body template, with variables such as {{.JobName}}; defaults to a summary and the end of the output',
  }),
  'mail-subject-prefix': {
    ...reloadable('mailSubjectPrefix', 'TEXT', { allowed: 'a text', help: 'prefix for email subjects' }),
    standards: forServers('[Carillon] '),
  },
  'webhook-endpoint': reloadable('webhookEndpoint', 'URL', {
    allowed: 'an address that begins with http:// or https://',
    help: 'webhook URL to call after each run',
  }),
  'webhook-payload': reloadable('webhookPayload', 'TEMPLATE', {
    allowed: 'a template',
    help: 'body template for --webhook-endpoint, with variables such as {{.JobName}}; defaults to JSON',
  }),
  'webhook-headers': {
    ...reloadable('webhookHeaders', 'HEADER', {
      allowed: '"Name: value", any number of times',
      help: 'HTTP header for --webhook-endpoint (repeatable)',
    }),
    isRepeatable: true,
  },
  'pre-webhook-endpoint': reloadable('preWebhookEndpoint', 'URL', {
    allowed: 'an address that begins with http:// or https://',
    help: 'webhook URL to call when each run starts',
  }),
  'pre-webhook-payload': reloadable('preWebhookPayload', 'TEMPLATE', {
    allowed: 'a template',
    help: 'body template for --pre-webhook-endpoint, with variables such as {{.JobName}}; defaults to JSON',
  }),
  'pre-webhook-headers': {
    ...reloadable('preWebhookHeaders', 'HEADER', {
      allowed: '"Name: value", any number of times',
      help: 'HTTP header for --pre-webhook-endpoint (repeatable)',
    }),
    isRepeatable: true,
  },
  'webhook-secret-file': reloadable('webhookSecretFile', 'FILE', {
    allowed: 'a file that holds a key',
    help: 'file containing the key that signs webhooks and requests from the http processor',
  }),
  'cronitor-endpoint': reloadable('cronitorEndpoint', 'URL', {
    allowed: 'an address that begins with http:// or https://',
    help: 'Cronitor URL to ping when each run starts and finishes',
  }),
} as const satisfies Record<string, SettingDefinition>;

export type NotificationSettings = SettingsOf<typeof NOTIFICATION_SETTINGS>;

function reloadable<const Key extends string>(key: Key, placeholder: string, texts: Parameters<typeof text>[3]) {
  return { ...text(key, placeholder, forServers(''), texts), isLive: true } as const;
}
