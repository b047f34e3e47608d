/** `carillon job pause`, `resume`, `enable`, `disable`, `toggle` and `unquarantine`. */

import type { Command } from 'commander';
import type { Pause } from '../../../api/common-schemas.ts';
import type { Job } from '../../../api/job-schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { isNoBacklog } from '../../../client/pagination.ts';
import { parentsIn } from '../../../jobs/dependencies.ts';
import { metadataQuery } from '../common/name-values.ts';
import { relativeTime } from '../common/output.ts';
import { fetchList, fetchPages } from '../common/pages.ts';
import { isPaused, pausedSuffix, pauseText } from '../common/pause-text.ts';
import {
  answerOf,
  type ClientFlags,
  cellText,
  definedFields,
  forEachItem,
  itemsOf,
  requestAction,
  type Session,
  sessionAction,
} from '../common/session.ts';
import type { Ask, Reply } from '../common/typed-calls.ts';

interface PauseFlags extends ClientFlags {
  readonly label?: string;
  readonly all?: boolean;
  readonly reason?: string;
  readonly until?: string;
  readonly hold?: boolean;
  readonly replace?: boolean;
  readonly type?: string;
}

const HELP = {
  job: {
    pause:
      'pause jobs: scheduled runs are skipped, queued runs and retries wait; manual runs start, except with --hold',
    resume: 'resume paused jobs; to run the times skipped during the pause: carillon job backfill --missing --paused',
    zone: 'job time zone; cluster time zone with --label or --all',
    name: 'report',
    example: '--label team=db --reason "database migration" --until "Monday 06:00"',
  },
  queue: {
    pause: 'pause queues: they accept runs and hold them; running attempts continue',
    resume: 'resume paused queues',
    zone: 'queue time zone',
    name: 'mail',
    example: 'mail --reason "provider outage" --until 2h',
  },
} as const;

/** For the groups `job` and `queue`. */
export function addPauseCommands(group: Command): void {
  const noun = group.name() === 'queue' ? 'queue' : 'job';
  const help = HELP[noun];
  const pause = group
    .command('pause')
    .description(help.pause)
    .option('--reason <text>', `reason to show with each paused ${noun}`)
    .option('--until <time>', `when to resume: 2h, 2026-12-24T18:00:00Z, 06:00 or "Monday 06:00" (${help.zone})`)
    .option('--replace', 'replace the current pause even if it would last longer')
    .option(
      '--hold',
      'also hold new manual and enqueued runs until the pause ends, and set on_pause: hold (the default of queues)',
    )
    .addHelpText(
      'after',
      `\nExamples:\n  carillon ${noun} pause ${help.name}\n  carillon ${noun} pause ${help.example}`,
    );
  const resume = group.command('resume').description(help.resume);
  for (const command of [pause, resume]) {
    // A shared pause would also stop the jobs that are not queues.
    if (noun === 'queue')
      command.argument('<name...>', 'queue names').option('--type <type>', 'only the runs of this type');
    else
      command
        .argument('[name...]', 'job names')
        .option('--label <name=value>', 'all jobs with this label, including those created later')
        .option('--all', 'all jobs');
    const operation = command === pause ? 'pause' : 'resume';
    sessionAction<PauseFlags>(command, async (session, flags, ...names) => {
      const { reason, until, label, all, replace, type, hold = false } = flags;
      // --label may be combined with --all, and narrows it.
      const isShared = (label ?? all) !== undefined;
      if (isShared === names.length > 0)
        throw new CodedError('invalid', 'specify either job names, or --label or --all');
      if (isShared && hold) throw new CodedError('invalid', '--hold requires job names');
      const query = definedFields({
        reason,
        until,
        type,
        replace: replace ? 'true' : undefined,
        ...(label === undefined && all === true ? { all: 'true' } : metadataQuery(label)),
      });
      return forEachItem(session, isShared ? [undefined] : names, async (name) => {
        const call = { operation, query, ...(name !== undefined && { name }) } as const;
        // The pause comes first, so that a mistyped name or time changes no job.
        const paused = await session.ask(
          hold ? { ...call, operation: 'pause', query: { ...query, hold: 'true' } } : call,
        );
        const reply = hold && name !== undefined && type === undefined ? await holdRuns(session, name, paused) : paused;
        if (session.isJson) session.print(`${reply.text}\n`);
        else if (name === undefined) session.print(await sharedOutcome(session, operation, itemsOf(reply), label));
        else if (type !== undefined) session.print(await typeOutcome(session, name, type));
        else {
          session.print(await jobOutcome(session, operation, { noun, name }, jobIn(reply)));
          if (operation === 'resume' && jobIn(reply).executor === 'worker') await notePausedTypes(session, name);
        }
      });
    });
  }
}

type JobReply = Reply<'pause' | 'resume' | 'get'>;

/** `pause` and `resume` return the job if the request has a name, and otherwise the shared pauses. */
function jobIn(reply: JobReply): Job {
  const answer = answerOf(reply);
  if ('length' in answer) throw new CodedError('invalid', 'the server did not respond with a job');
  return answer;
}

/** Returns the job as it is afterwards. */
async function holdRuns(session: Session, name: string, job: JobReply): Promise<JobReply> {
  if (jobIn(job).on_pause === 'hold') return job;
  await session.ask({ operation: 'queue-put', name, body: JSON.stringify({ name, on_pause: 'hold' }) });
  session.note(`job ${name} now has on_pause: hold, which also applies to later pauses`);
  return session.ask({ operation: 'get', name, query: { consistent: 'true' } });
}

async function jobOutcome(
  session: Session,
  operation: 'pause' | 'resume',
  { noun, name }: Readonly<Record<'noun' | 'name', string>>,
  job: Job,
): Promise<string> {
  const text = jobText(`${noun} ${name}`, job, session.where);
  if (operation === 'resume') return `${text}${resumeAdvice(job.paused, session.where)}\n`;
  const isOnDemand = job.executor === 'worker' || (job.schedule === '@manually' && parentsIn(job).length === 0);
  if ((noun === 'queue' || isOnDemand) && job.on_pause !== 'hold' && !(job.paused?.hold || job.paused?.hold_until)) {
    session.warn(`newly enqueued runs still start, because job ${name} does not have on_pause: hold`);
    session.note('to hold them, repeat the command with --hold');
  }
  return `${text}\n${await activeRunsText(session, name, undefined)}`;
}

async function typeOutcome({ ask }: Session, name: string, type: string): Promise<string> {
  const queue = answerOf(await ask({ operation: 'queue', name, query: { consistent: 'true' } }));
  const pause = queue.paused_types?.find((one) => one.type === type)?.pause;
  const rest = queue.paused === null ? '' : ', but the whole queue is paused';
  return `type ${type} of queue ${name} ${pause === undefined ? `is resumed${rest}` : pauseText(pause)}\n`;
}

async function notePausedTypes({ ask, note, where }: Session, name: string): Promise<void> {
  // The job has been resumed, even if this request fails.
  const reply = await ask({ operation: 'queue', name }).catch(() => undefined);
  for (const { type } of (reply && answerOf(reply).paused_types) ?? [])
    note(`its type ${type} stays paused until: carillon queue resume ${name} --type ${type}${where}`);
}

async function sharedOutcome(
  session: Session,
  operation: 'pause' | 'resume',
  pauses: readonly Pause[],
  label: string | undefined,
): Promise<string> {
  const [isPause, isAny] = [operation === 'pause', pauses.length > 0];
  const left = sharedText(pauses) + (isAny && isPause ? '' : await stillPausedText(session, isAny));
  const open = isPause ? await activeRunsText(session, undefined, label) : '';
  if (isPause)
    session.note(
      'jobs without on_pause: hold still start new manual and enqueued runs; to hold those: carillon job pause NAME --hold',
    );
  return left + open + (await unmatchedLabelText(session.ask, label));
}

/** Warns if no job has the label, which may be a typo. */
async function unmatchedLabelText(ask: Ask, label: string | undefined): Promise<string> {
  if (label === undefined) return '';
  const jobs = itemsOf(await ask({ operation: 'list', query: { ...metadataQuery(label), _end: '1' } }));
  return jobs.length > 0 ? '' : `no job has ${label} now\n`;
}

/** Describes the pause that applies to a job: its own, or a shared one (of all jobs or of those with a label). */
function jobText(subject: string, job: Job, where: string): string {
  const { paused, zone, on_pause: onPause } = job;
  if (!isPaused(paused, Date.now())) {
    if (job.disabled) return `${subject} is resumed, but stays disabled until: carillon job enable ${job.name}${where}`;
    const isScheduled = relativeTime(job.next, 0) !== '-';
    if (onPause === 'hold' || parentsIn(job).length > 0 || !isScheduled) return `${subject} is resumed`;
  }
  const label = paused?.label;
  return `${subject}${label === undefined ? '' : ':'} ${pauseText(paused, zone)}`;
}

/** Says how to lift a shared pause, which remains in effect when a job is resumed by name. */
function resumeAdvice(paused: Pause | null, where: string): string {
  if (!isPaused(paused, Date.now())) return '';
  const label = paused?.label;
  return `; to resume them: carillon job resume ${label === null ? '--all' : `--label ${cellText(label)}`}${where}`;
}

/** Lists jobs that are still paused individually. `isAny` is true if shared pauses remain too. */
async function stillPausedText(session: Session, isAny: boolean): Promise<string> {
  const jobs = itemsOf(await fetchList(session, { operation: 'list' }, {}));
  const isByName = ({ paused }: Job) => isPaused(paused, Date.now()) && paused?.label === undefined;
  const names = jobs.filter(isByName).map(({ name }) => cellText(name));
  if (names.length > 0) return `still paused individually: ${names.join(', ')}\n`;
  return isAny ? '' : 'no job is paused any more\n';
}

function sharedText(pauses: readonly Pause[]): string {
  return pauses.map((pause) => `${pauseText(pause)}\n`).join('');
}

/** Summarizes the active runs: pending runs and retries wait for the pause to end, running ones continue. */
async function activeRunsText(session: Session, name: string | undefined, label: string | undefined): Promise<string> {
  const query = {
    state: 'pending,running',
    consistent: 'true',
    ...metadataQuery(label),
    ...definedFields({ job: name }),
  };
  const found = await fetchPages(session, { operation: 'run-list', query }, RUNS_MAX, isNoBacklog).catch(
    (error: unknown) => {
      if (!(error instanceof CodedError)) throw error;
      // Only print a note: the pause itself has succeeded.
      session.note(`the active runs could not be counted: ${error.message}`);
    },
  );
  const items = found?.items ?? [];
  const waitingCount = items.filter(
    ({ state, next_try_at: next }) => state === 'pending' || typeof next === 'string',
  ).length;
  const runningCount = items.length - waitingCount;
  const atLeast = found?.next ? 'at least ' : '';
  const parts = [
    ...(waitingCount === 0
      ? []
      : [
          `${atLeast}${waitingCount} ${waitingCount === 1 ? 'waiting run is' : 'waiting runs are'} held until the pause ends`,
        ]),
    ...(runningCount === 0
      ? []
      : [`${runningCount} ${runningCount === 1 ? 'run is' : 'runs are'} still running (carillon run list --active)`]),
  ];
  return parts.length === 0 ? '' : `${parts.join('; ')}\n`;
}

const RUNS_MAX = 10_000;

export function addEnableCommands(job: Command): void {
  addEnableCommand(job, 'enable', 'enable jobs, so that they run on schedule again');
  addEnableCommand(job, 'disable', 'disable jobs, so that they no longer run on schedule');
  addEnableCommand(job, 'toggle', 'disable enabled jobs and enable disabled ones');
  requestAction(
    job
      .command('unquarantine')
      .description('release jobs that were quarantined after an internal error')
      .argument('<name...>', 'job names'),
    (_flags, name) => ({ operation: 'unquarantine', name }),
    (_reply, _session, name) => `job ${name} is released from quarantine\n`,
  );
}

function addEnableCommand(job: Command, operation: 'enable' | 'disable' | 'toggle', description: string): void {
  requestAction(
    job.command(operation).description(description).argument('<name...>', 'job names'),
    (_flags, name) => ({ operation, name }),
    (reply, _session, name) => {
      const job = answerOf(reply);
      const pauseNote = pausedSuffix(job);
      return `job ${name} is ${job.disabled === true ? 'disabled' : 'enabled'}${pauseNote && `, ${pauseNote}`}\n`;
    },
  );
}
