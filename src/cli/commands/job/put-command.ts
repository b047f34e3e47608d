import type { Command } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { shellQuote } from '../../../jobs/options/split-words.ts';
import { DEPRECATED_COMMANDS } from '../../deprecated-names.ts';
import { type ClientFlags, type Document, fail, withClientFlags, withSession } from '../common/session.ts';
import { lacksUrl, misplacedUrlError } from './misplaced-url.ts';
import { jobDocuments, QUOTE_SCHEDULE } from './put-documents.ts';
import { addJobOptions, type JobFlags } from './put-options.ts';

export function addPut(job: Command): void {
  const put = job
    .command('put')
    .alias(DEPRECATED_COMMANDS['job put'])
    .description('create a job, or replace an existing one entirely')
    .argument('[file]', 'JSON or YAML file with one or more jobs, or - for standard input');
  addJobOptions(put);
  put.option('--run-on-create', 'also run the job once immediately').addHelpText(
    'after',
    `
To create one job or change its fields, see the commands add and update.

Examples:
  carillon job put backup.yaml
  carillon job put --name report --schedule '0 3 * * *' --command ./report.sh
  carillon job list --json > all.json; carillon job put all.json
  echo '{"name":"a","schedule":"@hourly","command":"date"}' | carillon job put -`,
  );
  withClientFlags(put.allowExcessArguments()).action(
    async (file: string | undefined, flags: ClientFlags & JobFlags & { runOnCreate?: boolean }, { args }: Command) => {
      let documents: readonly Document[];
      try {
        if (args.length > 1)
          throw new CodedError('invalid', `one file at a time, not ${args.length}; ${excessHint(put)}`);
        documents = await jobDocuments(file, flags);
        if (flags.url !== undefined && documents.length > 0 && documents.every(lacksUrl)) throw misplacedUrlError();
      } catch (error) {
        return fail(error, flags);
      }
      const { putJobs } = await import('./put.ts');
      const options = { runOnCreate: flags.runOnCreate === true, isPiped: file === '-' };
      await withSession(flags, (session) => putJobs(session, documents, options));
    },
  );
}

function excessHint({ args, parent }: Command): string {
  // The parent's arguments still have the separator.
  const given = parent?.args ?? [];
  const command = given.includes('--') ? given.slice(given.indexOf('--') + 1) : [];
  if (command.length === 0) return QUOTE_SCHEDULE;
  const name = args.length > command.length ? shellQuote(args[0] ?? '') : 'NAME';
  return `to create a job that runs this command, pass the options to: carillon job add ${name} --command ${shellQuote(command.map(shellQuote).join(' '))}`;
}
