import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import type { Command } from 'commander';
import { CodedError } from '../../base/errors.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import { describeUsers } from '../../jobs/secrets/describe-users.ts';
import { table } from './common/output.ts';
import { readText } from './common/read-input.ts';
import {
  answerOf,
  type ClientFlags,
  cellText,
  clientGroup,
  itemsOf,
  requestAction,
  sessionAction,
} from './common/session.ts';
import { printError } from './common/terminal.ts';
import type { Reply } from './common/typed-calls.ts';

interface SetFlags extends ClientFlags {
  readonly file?: string;
  readonly unmasked?: boolean;
}

interface DeleteFlags extends ClientFlags {
  readonly force?: boolean;
}

export function secretCommands(): Command {
  const secret = clientGroup('secret', `manage secrets, which jobs refer to as \${secret:NAME}`);
  sessionAction<SetFlags>(
    secret
      .command('set')
      .description('create or update a secret, reading its value from standard input')
      .argument('<name>', 'secret name, such as db-password')
      .option('--file <file>', 'read the value from this file')
      .option('--unmasked', 'accept a value of under six characters, which is not masked in output')
      .addHelpText(
        'after',
        '\nExamples:\n  printf %s "$PASSWORD" | carillon secret set db-password\n  carillon secret set db-password --file password.txt',
      ),
    async ({ ask, isJson, print, where }, { file, unmasked }, name = '') => {
      const text = file === undefined && process.stdin.isTTY ? await readHidden(`value of ${name}: `) : undefined;
      const value = text ?? withoutLineEnd(readText(file ?? '-', 'the value in', 'credential'));
      if (value === '')
        throw new CodedError(
          'invalid',
          `the value of ${name} is empty: printf %s "$PASSWORD" | carillon secret set ${name}${where}`,
        );
      const body = JSON.stringify({ value });
      const reply = await ask({
        operation: 'secret-set',
        name,
        body,
        ...(unmasked && { query: { unmasked: 'true' } }),
      });
      print(isJson ? `${reply.text}\n` : `${name} is set: jobs refer to it as '\${secret:${name}}'\n`);
      return 0;
    },
  );
  requestAction(
    secret.command('list').description('list secrets; values are never shown'),
    () => ({ operation: 'secrets' }),
    listText,
  );
  requestAction(
    secret
      .command('delete')
      .description('delete secrets that no job uses')
      .argument('<name...>', 'secret names')
      .option('--force', 'delete them although jobs use them, so that their later runs fail'),
    ({ force }: DeleteFlags, name) => ({
      operation: 'secret-delete',
      name,
      ...(force && { query: { force: 'true' } }),
    }),
    (_reply, _session, name) => `${name} is deleted\n`,
  );
  requestAction(
    secret.command('rekey').description('re-encrypt all secrets with the current cluster key after a key rotation'),
    () => ({ operation: 'secret-rekey' }),
    (reply) => `${pluralize(answerOf(reply).rekeyed, 'secret')} re-encrypted\n`,
  );
  return secret;
}

function listText(reply: Reply<'secrets'>): string {
  const rows = itemsOf(reply).map((secret) => [
    cellText(secret.name),
    cellText(secret.modified_at),
    cellText(secret.by),
    secret.is_old_key === true ? 'earlier' : 'present',
    cellText(secret.used_by && describeUsers(secret.used_by)),
  ]);
  return rows.length === 0 ? 'there are no secrets\n' : table(['NAME', 'SET', 'BY', 'KEY', 'JOBS'], rows, '');
}

/** Strips the newline that `echo` or an editor adds to a single line. Multi-line values are kept intact. */
function withoutLineEnd(text: string): string {
  return /^[^\n]*\n$/.test(text) ? text.replace(/\r?\n$/, '') : text;
}

function readHidden(question: string): Promise<string> {
  printError(question);
  const silent = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: process.stdin, output: silent, terminal: true });
  return new Promise((resolve, reject) => {
    const end = (): void => {
      printError('\n');
      lines.close();
    };
    lines.once('line', (line) => {
      resolve(line);
      end();
    });
    lines.once('SIGINT', end);
    lines.once('close', () => reject(new CodedError('stopped', 'no value was given')));
  });
}
