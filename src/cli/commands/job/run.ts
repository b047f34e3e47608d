/** `carillon job run`: starts a manual run and, by default, waits for it and prints its output. */
import { type Command, Option } from 'commander';
import type { StartedRun } from '../../../api/runs/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { parseExactly } from '../../../base/json/json-parts.ts';
import { type ClientCall, isRequestError, RUN_TIMEOUT } from '../../../client/client.ts';
import { isFinished } from '../../../jobs/run.ts';
import { catchRemovedRun } from '../../../jobs/runs/removed-run.ts';
import { parseDuration } from '../../../jobs/schedule/time/duration.ts';
import { deprecatedFlag } from '../../deprecated-names.ts';
import { exitCodeOfRun, INTERRUPTED } from '../../exit-codes.ts';
import { formatTime } from '../common/output.ts';
import {
  addPayloadFlags,
  type OverrideFlags,
  overridesOf,
  payloadFor,
  withPayloadFile,
} from '../common/override-flags.ts';
import { answerOf, type ClientFlags, collect, type Session, sessionAction } from '../common/session.ts';
import type { Call, Reply } from '../common/typed-calls.ts';
import { printFinishedRun } from '../run/finished-run.ts';
import { watchRun } from '../run/logs.ts';
import { readTimeout, stopOnInterrupt, waitForRun, withRetries } from '../run/wait.ts';
import { noteWaiting, waitText } from '../run/waiting-notes.ts';
import { waitForWorkflow } from '../workflow/wait.ts';
import { addEnqueueFlags, type EnqueueFlags, enqueueFields } from './enqueue-flags.ts';

export interface RunFlags extends ClientFlags, OverrideFlags, EnqueueFlags {
  readonly wait: boolean;
  readonly waitWorkflow?: boolean;
  readonly timeout: string;
  readonly follow?: boolean;
  readonly stopOnInterrupt?: boolean;
  readonly requestId?: string;
  readonly retryFailed?: boolean;
}

/** Added to the server-side timeout to allow for the response to arrive. */
const GRACE_MS = 15_000;

export function addRunCommand(job: Command): void {
  const run = job
    .command('run')
    .description('run a job now and print its output (live on a terminal)')
    .argument('<name>', 'job name')
    .option('-f, --follow', 'stream the output even when not on a terminal, for example in CI')
    .option('--no-wait', 'print the run ID and exit without waiting')
    .addOption(new Option('--wait', 'wait for the run (the default)').default(true).hideHelp())
    .option('--wait-workflow', 'also wait for the jobs that depend on this one, and fail if any of them fails')
    .option('--stop-on-interrupt', 'cancel the run on Ctrl-C or SIGTERM; with --wait-workflow, its workflow run')
    .option('--command <line>', "override the job's command")
    .option('--env <name=value>', 'set an environment variable (repeatable)', collect);
  addPayloadFlags(run)
    .option('--tag <name=value>', "override the job's node tags (repeatable)", collect)
    .option('--node <name>', 'run on this node, which must have the required node tags');
  addEnqueueFlags(run);
  run
    .option('--timeout <duration>', 'how long to wait for the run; it continues after the timeout', RUN_TIMEOUT)
    .option(
      '--request-id <id>',
      'idempotency key: repeating the command with this ID starts no new run; the ID is kept until ten minutes after the run finishes',
    )
    .option('--retry-failed', 'with --request-id: retry if the earlier run failed or was cancelled')
    .addOption(deprecatedFlag('job run').implies({ retryFailed: true }))
    .addHelpText(
      'after',
      `
Exit status: the job's highest exit code across all nodes; 128+n for signal n, 124 timed out, 130 cancelled, 1 failed
without an exit code, 125 if the command itself failed. Ctrl-C exits with 130 and leaves the run running, unless
--stop-on-interrupt is set. If the server goes down, the command exits with 125; on a terminal or with --follow, it
first retries for 30 seconds. With --no-wait, a printed ID means that the run was accepted. With --at or --delay,
the command does not wait for the run, unless --wait-workflow is set. With that flag, the exit status after a
successful run is that of carillon workflow wait, and --json prints the workflow run on a second line.

Examples:
  carillon job run backup
  carillon job run backup --no-wait
  carillon job run backup --env LEVEL=full --tag my_role=db:1
  carillon job run report --input city=Paris
  carillon job run remind --delay 3d --key customer-7 --payload '{"customer": 7}'
  carillon job run backup --json --timeout 10m
  carillon job run deploy --request-id "$CI_PIPELINE_ID" --retry-failed`,
    );
  sessionAction<RunFlags>(run, (session, flags, name) => runJob(session, name, withPayloadFile(flags)));
}

interface RunCall extends Call<'run'> {
  readonly name: string;
}

export async function runJob(session: Session, name: string, flags: RunFlags): Promise<number> {
  // Validate before starting the run, so that the command can safely be corrected and repeated.
  const timeoutMs = readTimeout(flags.timeout);
  const isLive = flags.follow === true || (process.stdout.isTTY === true && !session.isJson);
  if (flags.retryFailed === true && flags.requestId === undefined)
    throw new CodedError('invalid', '--retry-failed requires --request-id');
  const { waitWorkflow = false } = flags;
  if (waitWorkflow && !flags.wait)
    throw new CodedError('invalid', '--wait-workflow and --no-wait cannot be used together');
  const options = enqueueFields(flags);
  const mayExist = flags.requestId !== undefined || flags.key !== undefined;
  const isNamed = flags.wait && (isLive || flags.stopOnInterrupt === true || mayExist || waitWorkflow);
  const job =
    isNamed || flags.payload !== undefined ? answerOf(await session.ask({ operation: 'get', name })) : undefined;
  const given = overridesOf({ ...flags, payload: payloadFor(job?.executor, flags) }, options);
  const call: RunCall = { operation: 'run', name, ...given, requestId: flags.requestId ?? crypto.randomUUID() };
  const isLater = flags.at !== undefined || hasDelay(flags.delay ?? job?.delay);
  if (!flags.wait || (isLater && !waitWorkflow)) return enqueueRun(session, call, flags);
  // An ephemeral job is deleted with its run, so only the request that started the run can return the result.
  return isNamed && job?.ephemeral !== true
    ? followRun(session, call, flags, isLive)
    : awaitRun(session, call, flags, timeoutMs);
}

async function enqueueRun(session: Session, call: RunCall, flags: RunFlags): Promise<number> {
  // Both flags need the run's state, which is unknown once retention has removed it.
  const needsState = session.isJson || flags.retryFailed === true;
  const starting = startOnce(session, call, flags);
  const started = await (needsState ? starting : starting.catch(catchRemovedRun));
  if (typeof started === 'string') {
    session.note(`run ${started} was already started with this request ID, and is no longer retained`);
    session.print(`${started}\n`);
    return 0;
  }
  session.print(`${session.isJson ? started.text : runIn(started).id}\n`);
  noteWorkflow(session, runIn(started).workflow);
  return 0;
}

function noteWorkflow({ isJson, note, where }: Session, id: string | undefined): void {
  if (id !== undefined && !isJson) note(`to see the jobs that depend on it: carillon workflow show ${id}${where}`);
}

/** Describes what the request changed in an existing delayed run with the same key. */
function deduplicatedText(flags: RunFlags, { begins_at: begins }: StartedRun, zone: string | undefined): string {
  const { onSameKey = 'keep', at, delay } = flags;
  const until = begins === undefined ? '' : ` until ${formatTime(Date.parse(begins), zone)}`;
  const isUpdated = onSameKey !== 'keep' && overridesOf(flags).body !== undefined;
  const given = isUpdated ? 'it will start with the new input' : 'it will start with its original input';
  const isTimeKept = onSameKey !== 'postpone' && (at ?? delay) !== undefined && begins !== undefined;
  return `${until}: ${given}${isTimeKept ? '; to move it to another time: --on-same-key postpone' : ''}`;
}

async function startOnce(session: Session, call: RunCall, flags: RunFlags): Promise<Reply<'run'>> {
  const { requestId, retryFailed } = flags;
  const started = await startRun(session, call);
  if (answerOf(started).repeated !== true) return started;
  const { id, state } = runIn(started);
  if (requestId === undefined) {
    noteKey(session, started, flags);
    return started;
  }
  const hasFailed = isFinished(state) && state !== 'succeeded';
  if (retryFailed === true && hasFailed) return startRun(session, call, { again: id });
  const advice = hasFailed ? '; to retry it, add --retry-failed' : '';
  session.note(`run ${id} was already started with this request ID, and is ${state}${advice}`);
  return started;
}

/** Reports that an existing run with the same key was reused. Without a key, the request was only our own retry. */
function noteKey(session: Session, started: Reply<'run'>, flags: RunFlags): void {
  const { key = answerOf(started).key } = flags;
  const run = runIn(started);
  const news = run.state === 'delayed' ? deduplicatedText(flags, run, answerOf(started).zone) : '';
  if (key) session.note(`run ${run.id} has the key ${key}, and is ${run.state}${news}`);
}

/** Starts the run without waiting for it. Repeating the request returns the same run. */
function startRun({ ask }: Session, call: RunCall, query: ClientCall['query'] = {}): Promise<Reply<'run'>> {
  return ask({ ...call, query: { wait: 'false', ...query } }).catch((cause: unknown) => {
    throw withMayHaveStarted(call.name, cause);
  });
}

/** Starts the run and then waits by its ID, which allows streaming the output and stopping the run on Ctrl-C. */
async function followRun(session: Session, call: RunCall, flags: RunFlags, isLive: boolean): Promise<number> {
  const retrySession = withRetries(session);
  const startedMs = performance.now();
  let run: StartedRun | undefined;
  if (flags.stopOnInterrupt !== true)
    process.once('SIGINT', () => interrupt(session, call.name, run?.id, awaitedWorkflow(flags, run)));
  run = runIn(await startOnce(retrySession, call, flags));
  const { id } = run;
  if (flags.stopOnInterrupt === true) stopOnInterrupt(session, { id, workflow: awaitedWorkflow(flags, run) });
  const exitCode = await (isLive ? watchRun : waitForRun)(retrySession, id, flags.timeout).catch((cause: unknown) => {
    if (!(cause instanceof CodedError) || cause.code === 'deadline' || isRequestError(cause)) throw cause;
    const text = `${cause.message}\nrun ${id} may still be running; to wait for it: carillon run wait ${id}${session.where}`;
    throw new CodedError(cause.code, text, { cause });
  });
  const ofWorkflow = await finishWorkflow(session, run, flags, startedMs);
  return exitCode || ofWorkflow;
}

function awaitedWorkflow({ waitWorkflow }: RunFlags, run: StartedRun | undefined): string | undefined {
  return waitWorkflow === true ? run?.workflow : undefined;
}

/** Waits for the run's workflow run if the flags ask for that, and returns its exit code. */
async function finishWorkflow(session: Session, run: StartedRun, flags: RunFlags, startedMs: number): Promise<number> {
  const workflow = awaitedWorkflow(flags, run);
  if (workflow === undefined) {
    noteWorkflow(session, run.workflow);
    return 0;
  }
  // Standard output is for the output of the job.
  const aside = session.isJson ? session : { ...session, print: (text: string) => session.note(text.trimEnd()) };
  return waitForWorkflow(aside, workflow, flags.timeout, startedMs);
}

/** Starts the run and waits for it in a single request. */
async function awaitRun(session: Session, call: RunCall, flags: RunFlags, timeoutMs: number): Promise<number> {
  const startedMs = performance.now();
  const waiting = noteWaiting(session, call.name);
  const answer = session.ask({ ...call, query: { timeout: flags.timeout }, timeoutMs: timeoutMs + GRACE_MS });
  let run: StartedRun | undefined;
  if (flags.stopOnInterrupt !== true)
    process.once('SIGINT', () => interrupt(session, call.name, run?.id, awaitedWorkflow(flags, run)));
  // Fetch the run ID only once a signal arrives, by repeating the request. Sent earlier, the repeat could overtake the
  // first request and run an ephemeral job, which would be deleted before the first request finds it.
  else
    stopOnInterrupt(session, async () => {
      const started = run ?? runIn(await startRun(session, call));
      return { id: started.id, workflow: awaitedWorkflow(flags, started) };
    });
  const reply = await answer
    .catch((cause: unknown) => {
      throw withMayHaveStarted(call.name, cause);
    })
    .finally(() => waiting.end());
  run = runIn(reply);
  if (answerOf(reply).repeated === true) noteKey(session, reply, flags);
  if (session.isJson) session.print(`${reply.text}\n`);
  const isOver = performance.now() - startedMs >= timeoutMs;
  if (run.state === 'delayed' && awaitedWorkflow(flags, run) !== undefined)
    return finishWorkflow(session, run, flags, startedMs);
  if (run.state === 'delayed' && !isOver && flags.delay === undefined && (await isDelayed(session, call.name))) {
    if (!session.isJson) session.print(`${run.id}\n`);
    return 0;
  }
  if (run.executions === undefined) return throwUnfinished(session, { name: call.name, run, flags, isOver });
  if (!session.isJson) printFinishedRun(run);
  const ofWorkflow = await finishWorkflow(session, run, flags, startedMs);
  return exitCodeOfRun(run.state, run.executions) || ofWorkflow;
}

/** Whether the job has a default delay. The command does not wait for delayed runs. */
async function isDelayed({ ask }: Session, name: string): Promise<boolean> {
  return hasDelay(answerOf(await ask({ operation: 'get', name })).delay);
}

function hasDelay(written: unknown): boolean {
  return (parseDuration(String(written ?? '')) ?? 0) > 0;
}

function runIn(reply: Reply<'run'>): StartedRun {
  const { run } = answerOf(reply, parseExactly);
  if (run !== undefined) return run;
  throw new CodedError('invalid', 'the response contains no run: does --url lead to a Carillon server?');
}

/** After a timeout or an unknown outcome, adds a hint to the error that the run may have started anyway. */
function withMayHaveStarted(name: string, cause: unknown): unknown {
  const isUnknown = cause instanceof CodedError && (cause.code === 'outcome-unknown' || cause.code === 'deadline');
  if (!isUnknown) return cause;
  const hint = `check on any available server with: carillon job attempts ${name}`;
  const text = `${cause.message}\nthe run of job ${name} may have started anyway; ${hint}`;
  return new CodedError(cause.code, text, { cause });
}

/** Exits on Ctrl-C, leaving the run running. `id` is set if it is already known. */
function interrupt({ note, where, isJson }: Session, name: string, id?: string, workflow?: string): never {
  // The newline moves past the terminal's ^C.
  const text =
    id === undefined
      ? `the run of job ${name} continues if it had started; check with: carillon job attempts ${name}${where}`
      : workflow !== undefined
        ? `workflow run ${workflow} continues; to wait for it: carillon workflow wait ${workflow}${where}`
        : `run ${id} continues; to see its output: carillon run logs ${id} -f${where}`;
  note(`${isJson ? '' : '\n'}${text}`);
  process.exit(INTERRUPTED);
}

/** Throws for a run that is still unfinished. `isOver` means that the timeout has expired. */
async function throwUnfinished(
  session: Session,
  asked: { readonly name: string; readonly run: StartedRun; readonly flags: RunFlags; readonly isOver: boolean },
): Promise<never> {
  const { name, run, flags, isOver } = asked;
  const hint = `carillon run logs ${run.id} -f`;
  const now = isOver ? await currentState(session, name, run) : run;
  if (isOver && now.state === 'pending') {
    const words = `has not started within ${flags.timeout}: it ${waitText(now, session.where)}`;
    throw new CodedError('deadline', `run ${run.id} of job ${name} ${words}`);
  }
  const words = isOver
    ? `has not finished within ${flags.timeout} and continues; follow it with: ${hint}${session.where}`
    : `continues, but this server is shutting down; follow it on another server with: ${hint}`;
  throw new CodedError('deadline', `run ${run.id} of job ${name} ${words}`);
}

/** Fetches the current state; the response has only the state at the time the run was accepted. */
async function currentState(
  session: Session,
  name: string,
  run: StartedRun,
): Promise<Pick<StartedRun, 'state' | 'reason'>> {
  const seen = await session.ask({ operation: 'run-get', name, id: run.id }).catch(() => undefined);
  return seen === undefined ? run : answerOf(seen);
}
