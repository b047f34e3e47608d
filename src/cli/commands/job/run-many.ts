import type { Command } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { warningOf } from '../../../client/client.ts';
import { describeRefusals, type RunProblem } from '../../../jobs/runs/describe-refusals.ts';
import { splitRuns } from '../../formats/run-list.ts';
import { overridesOf, payloadFor } from '../common/override-flags.ts';
import { readText } from '../common/read-input.ts';
import {
  answerOf,
  type ClientFlags,
  collect,
  definedFields,
  type Session,
  sessionAction,
  withoutWarnings,
} from '../common/session.ts';
import { problemOf, waitForBatch } from '../run/wait.ts';

interface ManyFlags extends ClientFlags {
  readonly wait?: boolean;
  readonly requestId?: string;
  readonly then?: string;
  readonly thenPayload?: string;
  readonly thenInput?: readonly string[];
  readonly thenType?: string;
  readonly thenOnlyIf?: string;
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
    .option('--then <job>', 'start this job once when all runs have ended; it gets the batch ID and the counts')
    .option('--then-payload <text>', 'payload for the job in --then')
    .option('--then-input <name=value>', 'set an input of the job in --then (repeatable)', collect)
    .option('--then-type <name>', 'type of the run of the job in --then')
    .option('--then-only-if <outcome>', 'succeeded: start the job in --then only if every run is accepted and succeeds')
    .option('--wait', 'wait for all runs, and the job in --then, to finish; exit with status 1 unless all succeed')
    .option(
      '--request-id <id>',
      'idempotency key: repeating the command with this ID starts no new runs; the ID is kept until ten minutes after the last run finishes',
    )
    .addHelpText(
      'after',
      '\nExamples:\n  carillon job run-many remind customers.jsonl --wait\n  carillon job run-many resize images.jsonl --then publish',
    );
  sessionAction<ManyFlags>(many, (session, flags, name, file = '-') => runMany(session, flags, { name, file }));
}

async function runMany(
  session: Session,
  flags: ManyFlags,
  { name, file }: { readonly name: string; readonly file: string },
): Promise<number> {
  const { wait = false, requestId = crypto.randomUUID() } = flags;
  const source = file === '-' ? 'standard input' : file;
  const written = readText(file, 'the list of runs in', 'runs');
  const followUp = await followUpField(session, flags);
  const given = followUp !== '' && written.trim() === '' ? [] : splitRuns(written, source);
  const runs = `[${given.map(({ text }) => text).join(',')}]`;
  // `session.ask` would print the server's summary of the refusals first, where a long list hides it.
  const body = `{"runs":${runs}${followUp}}`;
  const reply = await withoutWarnings(session)({ operation: 'run-many', name, body, requestId });
  if (session.isJson && !wait) session.print(`${reply.text}\n`);
  const { batch, runs: made, follow_up: next } = answerOf(reply);
  const refused: RunProblem[] = [];
  for (const [place, { id, problem: refusal }] of made.entries()) {
    const problem = problemOf(refusal);
    if (id === undefined) refused.push(problem);
    if (id === undefined)
      session.note(`${source}:${given[place]?.line}: ${problem.detail ?? problem.code ?? 'refused'}`);
    else if (!session.isJson) session.print(`${id}\n`);
  }
  const warning = next === undefined && refused.length > 0 ? undefined : warningOf(reply);
  if (warning !== undefined || refused.length > 0) session.warn(warning ?? describeRefusals(refused, made.length));
  const condition = flags.thenOnlyIf === undefined ? '' : ', if all its runs were accepted and have succeeded';
  if (next !== undefined) session.note(`job ${next} starts when batch ${batch} has ended${condition}`);
  const hasFailed = wait && (await waitForBatch(session, batch)) !== 0;
  return refused.length > 0 || hasFailed ? 1 : 0;
}

/** Returns the request's member `then` with a leading comma, or '' if there is none. */
async function followUpField(session: Session, flags: ManyFlags): Promise<string> {
  const { then: name, thenPayload: payload, thenInput: input, thenType: type, thenOnlyIf: only_if } = flags;
  if (name === undefined) {
    if ((payload ?? input ?? type ?? only_if) === undefined) return '';
    throw new CodedError('invalid', '--then-payload, --then-input, --then-type and --then-only-if need --then');
  }
  const job = payload === undefined ? undefined : answerOf(await session.ask({ operation: 'get', name }));
  const given = { ...(payload === undefined ? {} : { payload }), ...(input === undefined ? {} : { input }) };
  return `,"then":${overridesOf({ ...given, payload: payloadFor(job?.executor, given) }, { job: name, ...definedFields({ type, only_if }) }).body}`;
}
