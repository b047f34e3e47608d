/** The stored receiver for one email address, which may have its own SMTP server. */
import type { ValidationError } from '../../base/errors.ts';
import { findEmailAddresses } from '../../jobs/fields/notify.ts';
import { EMAIL_DEFAULTS } from '../subscriptions.ts';
import type { MailServer } from '../system-smtp.ts';
import type { Opened } from './receiver.ts';

const SERVER_OPTIONS = ['mail_host', 'mail_port', 'mail_from', 'mail_username', 'mail_password'];
const DEFAULT_PORT = '587';
const ADDRESS_CHARACTERS_MAX = 254;

export const EMAIL = { ...EMAIL_DEFAULTS, open } as const;

function open(options: Readonly<Record<string, string>>, path: string): Opened {
  const { to = '', mail_host: host = '', mail_port: port = DEFAULT_PORT, mail_from: from = to } = options;
  const { mail_username: username = '', mail_password: password = '' } = options;
  const errors: ValidationError[] = [];
  const check = (isValid: boolean, name: string, allowed: string): void => {
    const message = name in options ? 'is not valid' : 'is missing';
    if (!isValid) errors.push({ field: `${path}.${name}`, value: undefined, allowed, message });
  };
  for (const name of Object.keys(options))
    check(name === 'to' || SERVER_OPTIONS.includes(name), name, `to, ${SERVER_OPTIONS.join(', ')}`);
  check(findEmailAddresses(to)[0] === to && to.length <= ADDRESS_CHARACTERS_MAX, 'to', 'one email address');
  if (SERVER_OPTIONS.some((name) => name in options)) {
    check(
      /^([\w.-]+|[\da-f]*:[\da-f]*:[\da-f:.]*)$/i.test(host),
      'mail_host',
      'a host name or IP address, without a port',
    );
    check(/^[1-9]\d*$/.test(port) && Number(port) <= 65_535, 'mail_port', '1 to 65535');
    check(from === to || findEmailAddresses(from).length === 1, 'mail_from', 'one email address');
    check(
      (username === '') === (password === ''),
      username ? 'mail_password' : 'mail_username',
      'a user with a password, or neither',
    );
  }
  if (errors.length > 0) return errors;
  return (_rendered, { mail }) => mail(to, mailServerOf(options));
}

/** Undefined if the receiver uses the servers' mail settings. */
export function mailServerOf(options: Readonly<Record<string, string>>): MailServer | undefined {
  const { to = '', mail_host: host = '', mail_port: port = DEFAULT_PORT, mail_from: from = to } = options;
  const { mail_username: username = '', mail_password: password = '' } = options;
  if (host === '') return undefined;
  return { host, port: Number(port), username, password, from, subjectPrefix: '[Carillon] ', payload: null };
}
