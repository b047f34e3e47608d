import type { Command } from 'commander';
import { parseReply } from '../../../client/client.ts';
import { describeRefusals, type RunProblem } from '../../../jobs/runs/describe-refusals.ts';
import { splitRuns } from '../../formats/run-list.ts';
import { type ClientFlags, readText, type Session, sessionAction, withoutWarnings } from '../common/session.ts';
import { waitForBatch } from '../run/wait.ts';

interface ManyFlags extends ClientFlags {
  readonly wait?: boolean;
  readonly requestId?: string;
}

export function addRunMany(job: Command): void {
  const many = job
    .command('run-many')
    .description(
      'enqueue up to 10,000 runs of a job, one per input line, and print their IDs; exits with status 1 if any is refused',
    )
    .argument('<name>', 'job name')
    .argument(
      '[file]',
      'JSON objects such as {"payload": "a", "delay": "10m"}, one per line or as an array (default: standard input)',
    )
    .option('--wait', 'wait for all runs to finish; exit with status 1 unless all succeed')
    .option(
      '--request-id <id>',
      'idempotency key: repeating the command with this ID starts no new runs; the ID is kept for at least ten minutes',
    )
    .addHelpText('after', '\nExample:\n  carillon job run-many remind customers.jsonl --wait');
  sessionAction<ManyFlags>(many, (session, flags, name, file = '-') => runMany(session, flags, { name, file }));
}

async function runMany(
  session: Session,
  { wait = false, requestId = crypto.randomUUID() }: ManyFlags,
  { name, file }: { readonly name: string; readonly file: string },
): Promise<number> {
  const source = file === '-' ? 'standard input' : file;
  const given = splitRuns(readText(file, 'the list of runs in'), source);
  const runs = `[${given.map(({ text }) => text).join(',')}]`;
  // `session.ask` would print the server's summary of the refusals first, where a long list hides it.
  const reply = await withoutWarnings(session)({ operation: 'run-many', name, body: `{"runs":${runs}}`, requestId });
  if (session.isJson && !wait) session.print(`${reply.text}\n`);
  const { batch, runs: made } = parseReply(reply) as unknown as {
    readonly batch: string;
    readonly runs: readonly { readonly id?: string; readonly problem?: RunProblem }[];
  };
  const refused: RunProblem[] = [];
  for (const [place, { id, problem }] of made.entries()) {
    if (id === undefined) refused.push(problem ?? {});
    if (id === undefined) session.note(`${source}:${given[place]?.line}: ${problem?.detail ?? 'refused'}`);
    else if (!session.isJson) session.print(`${id}\n`);
  }
  if (refused.length > 0) session.warn(describeRefusals(refused, made.length));
  const hasFailed = wait && (await waitForBatch(session, batch)) !== 0;
  return refused.length > 0 || hasFailed ? 1 : 0;
}
