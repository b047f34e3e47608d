/** `carillon rehearse`: simulates a past period with changed jobs or without a node. It changes nothing. */
import type { Command } from 'commander';
import { past } from '../../../api/query-parsers.ts';
import { CodedError } from '../../../base/errors.ts';
import { parseDuration } from '../../../jobs/schedule/time/duration.ts';
import { endOfDay, isDate } from '../../../jobs/schedule/time/instant.ts';
import { UTC, type ZoneTable } from '../../../jobs/schedule/time/zone.ts';
import { isManualOnly, triggersOf } from '../../../jobs/triggers.ts';
import { CLIENT_FAILED } from '../../exit-codes.ts';
import { type Rehearsed, rehearse, type Scenario } from '../../rehearse/rehearsal.ts';
import { filesCommand, type PlanFlags, planFiles } from '../apply/plan-commands.ts';
import { duration, namesText } from '../common/output.ts';
import { collect, type Session, sessionAction } from '../common/session.ts';
import { didYouMean } from '../common/suggestions.ts';
import {
  type Cluster,
  DEFAULT_DURATION_MS,
  type History,
  jobsOf,
  namesOf,
  nodesOf,
  readCluster,
  readHistory,
  withResources,
} from './read-cluster.ts';
import { rehearsedJson, rehearsedText } from './rehearse-text.ts';

interface RehearseFlags extends PlanFlags {
  readonly last?: string;
  readonly until?: string;
  readonly without?: readonly string[];
}

const LAST = '7d';
/** Bounds the CPU time of a rehearsal. */
const RUNS_MAX = 200_000;

export function rehearseCommand(): Command {
  const command = filesCommand(
    'rehearse',
    'simulate which runs would be late, skipped, missed or cut off, and which jobs would stop, with and without a change',
  );
  command
    .option('--last <duration>', `length of the simulated period, such as 30d (default: ${LAST})`)
    .option('--until <time>', 'end of the period, in the past: 18:00, yesterday 18:00 (cluster time zone) or RFC 3339')
    .option(
      '--without <node>',
      'simulate that this node is down for the whole period, or from a given time on, as in a1@12:00 (repeatable)',
      collect,
    )
    .addHelpText(
      'after',
      '\nEvery simulated run succeeds. It takes as long as the real run did, or else the median for its job (one minute without\nhistory). The current nodes and pauses are used, and the current limits and calendars unless the files change them.\n\nExamples:\n  carillon rehearse\n  carillon rehearse -f jobs --last 30d\n  carillon rehearse --without a1',
    );
  sessionAction<RehearseFlags>(command, async (session, flags, ...others) => {
    const hasFiles = flags.file !== undefined || others.length > 0;
    const plan = hasFiles ? await planFiles(session, flags, others, 'rehearsed') : undefined;
    if (hasFiles && plan === undefined) return CLIENT_FAILED;
    const cluster = await readCluster(session);
    const { untilMs, fromMs, without } = periodOf(flags, cluster);
    const history = await readHistory(session, fromMs);
    const simulate = (setup: Cluster, jobs: Scenario['jobs'], gone: typeof without): Rehearsed => {
      const nodes = nodesOf(cluster.members, gone);
      const { runsMax, ...script } = {
        ...setup,
        fromMs,
        untilMs,
        jobs,
        nodes,
        tookMs: history.tookMs,
        runsMax: RUNS_MAX,
      };
      const rehearsed = rehearse({ ...script, runsMax });
      if (rehearsed.untilMs === untilMs) return rehearsed;
      const elapsed = duration(rehearsed.untilMs - fromMs);
      throw new CodedError(
        'invalid',
        `the rehearsal reached the limit of ${RUNS_MAX} runs after ${elapsed}: shorten it with --last`,
      );
    };
    const stored = jobsOf(cluster, untilMs);
    const wanted = plan === undefined ? stored : jobsOf(cluster, untilMs, plan);
    noteUnknown(session, history, wanted);
    noteUnscheduledParents(session, wanted);
    const before = simulate(cluster, stored, new Map());
    const after = hasFiles || without.size > 0 ? simulate(withResources(cluster, plan), wanted, without) : undefined;
    const result = { fromMs, untilMs, before, ...(after === undefined ? {} : { after }) };
    session.print(session.isJson ? rehearsedJson(result) : rehearsedText(result));
    return 0;
  });
  return command;
}

function periodOf({ last = LAST, until, without = [] }: RehearseFlags, { zones, settings, members }: Cluster) {
  const zone = zones.table(settings.defaultZone) ?? UTC;
  const nowMs = Math.floor(Date.now() / 1_000) * 1_000;
  const givenMs = until === undefined ? nowMs : pastOf('--until', until, { nowMs, zone });
  const untilMs = isDate(until ?? '') ? Math.min(nowMs, endOfDay(givenMs, zone) + 1) : givenMs;
  const lastMs = parseDuration(last) ?? 0;
  if (lastMs <= 0) throw new CodedError('invalid', `--last ${last}: write a duration, such as 30d or 12h`);
  const gone = without.map((text) => {
    const [name = '', time] = text.split(/@(.*)/s, 2);
    const names = namesOf(members);
    if (!names.includes(name))
      throw new CodedError('invalid', `--without ${text}: there is no node '${name}'${didYouMean(name, names)}`);
    return [name, time === undefined ? undefined : pastOf('--without', time, { nowMs: untilMs, zone })] as const;
  });
  return { untilMs, fromMs: untilMs - lastMs, without: new Map(gone) };
}

function pastOf(flag: string, text: string, clock: { readonly nowMs: number; readonly zone: ZoneTable }): number {
  const atMs = past.read(text)?.(clock);
  if (atMs === undefined) throw new CodedError('invalid', `${flag} ${text}: write ${past.allowed}`);
  if (atMs > clock.nowMs) throw new CodedError('invalid', `${flag} ${text}: this time is in the future`);
  return atMs;
}

function noteUnknown({ note }: Session, history: History, jobs: Scenario['jobs']): void {
  const names = jobs.flatMap(({ job }) => (job.disabled || history.knows(job) ? [] : [job.name]));
  if (names.length === 0) return;
  note(
    `no recent successful runs, so these jobs are assumed to take ${duration(DEFAULT_DURATION_MS)}: ${namesText(names)}`,
  );
}

/** Warns about unscheduled jobs that a scheduled job depends on, directly or indirectly. */
function noteUnscheduledParents({ note }: Session, jobs: Scenario['jobs']): void {
  const awaited = new Set<string>();
  const names: string[] = [];
  // Visit children before parents, so that `awaited` propagates up the dependency chain.
  for (const { job } of jobs.toReversed()) {
    const { isScheduled, parents, isOnBoot } = triggersOf(job);
    const isAwaited = awaited.has(job.name);
    if (isAwaited || (isScheduled && !job.disabled)) for (const parent of parents) awaited.add(parent);
    const hasNoTimes = isOnBoot || isManualOnly({ schedule: job.schedule });
    if (isAwaited && parents.length === 0 && hasNoTimes) names.push(job.name);
  }
  if (names.length > 0)
    note(`manual and event-triggered runs are not simulated, so scheduled jobs wait in vain for: ${namesText(names)}`);
}
