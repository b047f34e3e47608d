/** The `notification` commands that add, update and delete stored receivers. */
import type { Command } from 'commander';
import { RECEIVER_TYPES, type Receiver } from '../../api/notifications/schemas.ts';
import { CodedError } from '../../base/errors.ts';
import { DEPRECATED_COMMANDS } from '../deprecated-names.ts';
import { pairs } from './common/name-values.ts';
import { readText } from './common/read-input.ts';
import {
  answerOf,
  type ClientFlags,
  collect,
  itemsOf,
  requestAction,
  type Session,
  sessionAction,
} from './common/session.ts';

type TextFlag =
  'heartbeat' | 'payload' | 'secretFile' | `mail${'Host' | 'Port' | 'From' | 'Username' | 'PasswordFile'}`;

interface UpdateFlags extends ClientFlags {
  readonly on?: string;
  readonly label?: readonly string[];
  readonly allJobs?: true;
  readonly mailOwners?: boolean;
}

interface AddFlags extends UpdateFlags, Readonly<Partial<Record<TextFlag | (typeof RECEIVER_TYPES)[number], string>>> {
  readonly header?: readonly string[];
  readonly test: boolean;
}

const ON = 'event types, comma-separated, all-problems or none';
const MAIL_OWNERS = "email: also use its SMTP server to send each job's owner_email the job's problems";
const EXAMPLES = `
Examples:
  carillon notification add ops --slack https://hooks.slack.com/services/T0/B0/KEY
  carillon notification add tickets --webhook https://tickets.example.org/new --on failed --label env=prod
  carillon notification add oncall --email oncall@example.org --mail-host smtp.example.org`;

export function addReceiverCommands(group: Command): void {
  sessionAction<AddFlags>(
    group
      .command('add')
      .description('create or replace a receiver of job and cluster problems, and send it a test notification')
      .argument('<name>', 'receiver name, such as ops')
      .option('--slack <url>', "Slack's incoming webhook; - reads the URL from standard input")
      .option('--webhook <url>', 'post each event as JSON; - reads the URL from standard input')
      .option('--email <address>', 'send emails to this address')
      .option('--heartbeat <url>', 'ping this monitor every minute while the cluster works; - reads standard input')
      .option('--on <events>', `${ON}; default: incident, and for a webhook all-problems without problem and resolved`)
      .option('--label <name=value>', 'only jobs with this label (repeatable)', collect)
      .option('--header <header>', "webhook: a request header, as 'Name: value' (repeatable)", collect)
      .option('--payload <template>', 'webhook: the request body')
      .option('--secret-file <file>', 'webhook: sign requests with the key in this local file')
      .option('--mail-host <host>', "email: the SMTP server; default: the servers' mail settings")
      .option('--mail-port <port>', 'email: its port; default: 587')
      .option('--mail-from <address>', 'email: the sender; default: the recipient')
      .option('--mail-username <user>', 'email: the SMTP user')
      .option('--mail-password-file <file>', 'email: a local file with the SMTP password, or - for standard input')
      .option('--mail-owners', MAIL_OWNERS)
      .option('--no-test', 'send no test notification')
      .addHelpText('after', EXAMPLES),
    async (session, flags, name = '') => {
      const { ask, isJson, print, warn } = session;
      const saved = answerOf(await ask({ operation: 'receiver-set', name, body: JSON.stringify(bodyOf(flags)) }));
      printSaved(session, saved);
      if (!flags.test) return 0;
      const [tested] = itemsOf(await ask({ operation: 'message-test', query: { receiver: name } }));
      if (tested?.error !== null) {
        warn(`the test notification failed: ${tested?.error}. To correct the receiver, add it again`);
        return 1;
      }
      if (!isJson) print(`a test notification was delivered to ${saved.target}\n`);
      return 0;
    },
  );
  sessionAction<UpdateFlags>(
    group
      .command('update')
      .description('change what a stored receiver gets, without entering its credentials again')
      .argument('<name>', 'receiver name')
      .option('--on <events>', ON)
      .option('--label <name=value>', 'only jobs with this label; replaces its labels (repeatable)', collect)
      .option('--all-jobs', 'remove its labels')
      .option('--mail-owners', MAIL_OWNERS)
      .option('--no-mail-owners', 'email: stop emailing job owners')
      .addHelpText('after', '\nExamples:\n  carillon notification update ops --on incident'),
    async (session, flags, name = '') => {
      const body = JSON.stringify({ ...routeOf(flags), all_jobs: flags.allJobs });
      printSaved(session, answerOf(await session.ask({ operation: 'receiver-update', name, body })));
      return 0;
    },
  );
  requestAction(
    group
      .command('delete')
      .alias(DEPRECATED_COMMANDS['notification delete'])
      .description('delete stored receivers')
      .argument('<name...>', 'receiver names'),
    (_flags, name) => ({ operation: 'receiver-delete', name }),
    (_reply, _session, name) => `${name} is deleted\n`,
  );
}

function printSaved({ isJson, print, warn, where }: Session, saved: Receiver): void {
  const events = saved.heartbeat
    ? 'a ping every minute'
    : saved.on.join(', ') || 'only what jobs send to it with notify';
  const owners = saved.mail_owners ? 'its SMTP server also emails job owners\n' : '';
  print(isJson ? `${JSON.stringify(saved)}\n` : `${saved.name} is saved, and gets: ${events}\n${owners}`);
  if (saved.unreported === undefined) return;
  const { problems, on } = saved.unreported;
  warn(
    `no receiver gets these problems: ${problems.join(', ')}. To send them here: carillon notification update ${saved.name} --on ${on}${where}`,
  );
}

function routeOf({ on, label, mailOwners }: UpdateFlags): object {
  return { on, labels: label && pairs('--label', label), mail_owners: mailOwners };
}

function bodyOf(flags: AddFlags): object {
  const [type, ...others] = [...RECEIVER_TYPES, 'heartbeat' as const].filter((one) => flags[one] !== undefined);
  if (type === undefined || others.length > 0)
    throw new CodedError(
      'invalid',
      'give exactly one of --slack URL, --webhook URL, --email ADDRESS and --heartbeat URL',
    );
  return {
    ...(type === 'heartbeat' ? { type: 'webhook', heartbeat: true } : { type }),
    [type === 'email' ? 'to' : 'url']: flags[type] === '-' ? lineIn('-') : flags[type],
    ...routeOf(flags),
    headers: flags.header?.join('\n'),
    payload: flags.payload,
    secret: lineIn(flags.secretFile),
    mail_host: flags.mailHost,
    mail_port: flags.mailPort,
    mail_from: flags.mailFrom,
    mail_username: flags.mailUsername,
    mail_password: lineIn(flags.mailPasswordFile),
  };
}

function lineIn(file: string | undefined): string | undefined {
  const line = file === undefined ? undefined : readText(file, 'the file', 'credential').replace(/\r?\n$/, '');
  if (line === '') throw new CodedError('invalid', `${file === '-' ? 'standard input' : file} is empty`);
  return line;
}
