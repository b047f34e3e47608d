import type { Command } from 'commander';
import type { Messages, Tested, WaitingMessage } from '../../api/notifications/schemas.ts';
import { DEPRECATED_COMMANDS } from '../deprecated-names.ts';
import { relativeTime, table } from './common/output.ts';
import {
  answerOf,
  type ClientFlags,
  clientGroup,
  definedFields,
  itemsOf,
  requestAction,
  sessionAction,
} from './common/session.ts';
import { addReceiverCommands } from './receiver-commands.ts';

interface TestFlags extends ClientFlags {
  readonly job?: string;
}

export function notificationCommands(): Command {
  const group = clientGroup('notification', 'set up, test and inspect notifications').alias(
    DEPRECATED_COMMANDS.notification,
  );
  addReceiverCommands(group);
  requestAction(
    group.command('list').description('list stored receivers, and undelivered notifications and why they failed'),
    () => ({ operation: 'message-list' }),
    (reply) => receiversText(answerOf(reply)) + messagesText(answerOf(reply), Date.now()),
  );
  sessionAction<TestFlags>(
    group
      .command('test')
      .description('send a test notification to each receiver, from the server you connect to')
      .argument('[receiver]', 'send only to this receiver')
      .option('--job <name>', "send only to this job's receivers")
      .addHelpText('after', '\nExamples:\n  carillon notification test\n  carillon notification test --job backup'),
    async ({ ask, isJson, print, where }, { job }, receiver) => {
      const reply = await ask({ operation: 'message-test', query: definedFields({ job, receiver }) });
      const tested = itemsOf(reply);
      print(isJson ? `${reply.text}\n` : testedText(tested, job, where));
      return tested.length === 0 || tested.some(({ error }) => error !== null) ? 1 : 0;
    },
  );
  requestAction(
    group.command('dismiss').description('clear the warning about the notifications that are undelivered so far'),
    () => ({ operation: 'message-dismiss' }),
    () => 'undelivered notifications no longer need attention; pending ones are still retried\n',
  );
  return group;
}

function receiversText({ receivers }: Messages): string {
  if (receivers === undefined) return '';
  const rows = receivers.map(({ name, type, target, labels, on, heartbeat, mail_owners: mailsOwners }) => {
    const jobs = Object.entries(labels).map((label) => label.join('='));
    return [
      name,
      heartbeat ? 'heartbeat' : type,
      mailsOwners ? `${target}, job owners` : target,
      jobs.join(',') || 'all',
      on.join(',') || 'none',
    ];
  });
  const problems = receivers.flatMap(({ name, problem }) => (problem === undefined ? [] : `${name}: ${problem}\n`));
  return `${table(['RECEIVER', 'TYPE', 'TO', 'JOBS', 'EVENTS'], rows, '')}${problems.join('')}\n`;
}

function messagesText({ given_up: givenUp, waiting, items }: Messages, nowMs: number): string {
  const rows = items.map((item) => [
    item.problem === undefined ? item.job : `(cluster: ${item.problem})`,
    item.what,
    relativeTime(item.since, nowMs),
    nextText(item, nowMs),
    whyText(item),
  ]);
  const more = givenUp + waiting - items.length;
  const rest = more > 0 ? `and ${more} more\n` : '';
  return table(['JOB', 'WHAT', 'SINCE', 'NEXT TRY', 'NOT REACHED'], rows, 'all notifications were delivered') + rest;
}

function nextText({ next_try_at: next, tries }: WaitingMessage, nowMs: number): string {
  if (next === null) return `given up after ${tries} tries`;
  return relativeTime(next, nowMs);
}

function whyText({ undelivered }: WaitingMessage): string {
  return undelivered.map(({ receiver, error }) => `${receiver}: ${error}`).join('; ') || '-';
}

function testedText(tested: readonly Tested[], job: string | undefined, where: string): string {
  const rows = tested.map(({ receiver, error }) => [receiver, error ?? 'has the message']);
  const nobody =
    job === undefined
      ? `this server has no notification channels (see carillon notification add); to test emails to a job's owner: carillon notification test --job NAME${where}`
      : `job ${job} has no notification recipients: set its owner_email or notify, or see carillon notification add`;
  return table(['RECEIVER', 'RESULT'], rows, nobody);
}
