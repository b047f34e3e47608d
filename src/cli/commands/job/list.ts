/** `carillon job list` and `carillon job get`. */
import { type Command, Option } from 'commander';
import type { Job } from '../../../api/job-schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { parseExactly } from '../../../base/json/json-parts.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { isNoBacklog } from '../../../client/pagination.ts';
import { describeTriggers, documentTriggers, nextRunTime } from '../../../jobs/dependencies.ts';
import { shellQuote } from '../../../jobs/options/split-words.ts';
import { describeRetention } from '../../../jobs/runs/retention-text.ts';
import { DEPRECATED_COMMANDS, deprecatedFlag } from '../../deprecated-names.ts';
import { metadataQuery } from '../common/name-values.ts';
import { duration, relativeTime, table } from '../common/output.ts';
import { fetchList, fetchPages } from '../common/pages.ts';
import { isPaused, shortPauseText } from '../common/pause-text.ts';
import {
  answerOf,
  type ClientFlags,
  cellText,
  collect,
  definedFields,
  itemsOf,
  noteMore,
  requestAction,
  type Session,
  sessionAction,
  wholeNumber,
  withoutWarnings,
} from '../common/session.ts';
import type { Ask } from '../common/typed-calls.ts';
import { nextTryText } from '../run/waiting-notes.ts';
import { listDeleted } from './list-deleted.ts';
import { jobTable } from './list-table.ts';

interface ListFlags extends ClientFlags {
  readonly search?: string;
  readonly uses?: string;
  readonly status?: string;
  readonly disabled?: boolean;
  readonly enabled?: boolean;
  readonly paused?: boolean;
  readonly deleted?: boolean;
  readonly label?: readonly string[];
  readonly metadata?: readonly string[];
  readonly sort?: string;
  readonly descending?: boolean;
  readonly start?: string;
  readonly limit?: string;
}

const LIVE_JOB_FLAGS = [
  'uses',
  'status',
  'disabled',
  'enabled',
  'paused',
  'label',
  'metadata',
  'sort',
  'descending',
  'start',
];

export function addListCommand(job: Command): void {
  const list = job
    .command('list')
    .description('list jobs; the OK and FAILED columns count attempts, including retries')
    .option('--search <text>', 'filter by part of the name or display name')
    .option('--uses <text>', 'filter by text, such as a host, in the command, URL, other executor options or env')
    .option('--status <status>', 'filter by status: success, failed, partially_failed, untriggered or missed')
    .option('--disabled', 'show only disabled jobs')
    .option('--enabled', 'show only enabled jobs')
    .option('--paused', 'show only paused jobs and queues')
    .addOption(new Option('--deleted', 'list the deleted jobs that can be restored').conflicts(LIVE_JOB_FLAGS))
    .option('--label <name=value>', 'filter by label (repeatable)', collect)
    .addOption(deprecatedFlag('job list').argParser(collect))
    .option('--sort <field>', 'sort by name, schedule, success_count, error_count, last_success, last_error or next')
    .option('--descending', 'sort in descending order')
    .option('--start <n>', 'skip the first n jobs')
    .option('--limit <n>', 'maximum number of jobs (default: all)')
    .addHelpText(
      'after',
      '\nA narrow terminal gets shortened columns; a pipe gets all of them.\n\nExamples:\n  carillon job list --label team=db\n  carillon job list --status failed --sort last_error --descending',
    );
  sessionAction<ListFlags>(list, async (session, flags) => {
    if (flags.deleted === true) return listDeleted(session, flags);
    if (/duration|rate|change|slow|^runs$/i.test(flags.sort ?? ''))
      throw new CodedError('invalid', 'to rank jobs: carillon job stats --sort duration, change, success_rate or runs');
    const { ask, isJson, print } = session;
    const start = wholeNumber('--start', flags.start ?? '0');
    const end = flags.limit === undefined ? undefined : start + wholeNumber('--limit', flags.limit);
    const reply = await fetchList(
      session,
      { operation: 'list', query: { ...listQuery(flags), ...schedulesQuery(isJson) } },
      { start, end },
    );
    const state = flags.status?.toLowerCase() ?? '';
    if (['paused', 'disabled', 'enabled'].includes(state))
      session.note(
        `--status selects by the last run; to list ${state} jobs: carillon job list --${state}${session.where}`,
      );
    if (isJson) {
      print(`${reply.text}\n`);
      return 0;
    }
    const items = itemsOf(reply);
    const nowMs = Date.now();
    const active = await activeRuns(ask, nowMs);
    const { scheduleInWords } = await import('../../../jobs/schedule/schedule-words.ts');
    const rows = items.map((item) => [
      cellText(item.name),
      cellText(describeTriggers(item)),
      stateText(item, active.get(item.name)),
      // A paused or quarantined job still has a next time, at which it will not run.
      relativeTime(isPaused(item.paused, nowMs) || 'quarantine' in item ? undefined : nextRunTime(item), nowMs),
      relativeTime(later(item.last_success, item.last_error), nowMs),
      cellText(item.success_count),
      cellText(item.error_count),
      // The words follow as a note, so that the columns stay where scripts expect them.
      documentTriggers(item).isScheduled ? scheduleInWords(item) : '',
    ]);
    print(jobTable(rows));
    const total = Number(reply.header('X-Total-Count') ?? items.length);
    if (total > items.length)
      noteMore(session, `${items.length} of ${total} jobs; --start and --limit show others`, flags.limit);
    if (total === 0 || process.stdout.isTTY) await suggestUses(session, flags);
    return 0;
  });
}

const SUGGESTION_TIMEOUT_MS = 3_000;

/** `--search` covers only names, but people try it for a host too. The suggestion is optional, so errors are ignored. */
async function suggestUses(session: Session, { search, uses }: ListFlags): Promise<void> {
  if (!search || uses !== undefined) return;
  const call = { operation: 'list', query: { uses: search, _end: '1' }, timeoutMs: SUGGESTION_TIMEOUT_MS } as const;
  const reply = await withoutWarnings(session)(call).catch(() => undefined);
  const count = Number(reply?.header('X-Total-Count') ?? 0);
  if (count === 0) return;
  const jobs = `${pluralize(count, 'job')} ${count === 1 ? 'has' : 'have'} this text in a command, URL or option`;
  session.note(`--search covers only names; ${jobs}: carillon job list --uses ${shellQuote(search)}${session.where}`);
}

const RUNNING_MAX = 10_000;

/** Maps job names to `running`, or to the next retry time if no attempt is running. Empty if the request fails. */
async function activeRuns(ask: Ask, nowMs: number): Promise<ReadonlyMap<string, string>> {
  const call = { operation: 'run-list', query: { state: 'running' } } as const;
  // Do not search backlogs for retries: the list starts with a sample of them.
  const { items } = await fetchPages({ ask }, call, RUNNING_MAX, isNoBacklog).catch(() => ({ items: [] }));
  const texts = items.map((run) => [run.job, nextTryText(run, nowMs) ?? 'running'] as const);
  // Sort `running` last, so that it wins in the map.
  return new Map(texts.sort(([, left], [, right]) => Number(left === 'running') - Number(right === 'running')));
}

/** Formats the STATUS column. It includes active runs, because a stuck job looks healthy by its finished runs alone. */
function stateText(job: Job, active: string | undefined): string {
  const status = statusText(job);
  const parts = [status === '-' ? undefined : status, active, waitingText(job)].filter((part) => part !== undefined);
  return parts.length === 0 ? '-' : parts.join(', ');
}

const LONG_WAIT_MS = 60_000;

/** Reports only long waits, which mean that no node can take the run or that the job is paused. */
function waitingText({ waiting_since: since }: Job): string | undefined {
  const forMs = typeof since === 'string' ? Date.now() - Date.parse(since) : 0;
  return forMs < LONG_WAIT_MS ? undefined : `waits for ${duration(forMs)}`;
}

/** Whatever keeps a job from running takes precedence over the status of its last run. */
function statusText({ disabled, paused, zone, status, missed, parent_status: parent, quarantine }: Job): string {
  if (quarantine !== undefined) return 'quarantined';
  if (disabled === true) return 'disabled';
  if (paused && isPaused(paused, Date.now())) return shortPauseText(paused, zone);
  if (parent === 'missing' || parent === 'disabled') return `parent is ${parent}`;
  if (parent === 'failed' || parent === 'partially_failed') return 'parent failed';
  const reason = missed?.reason;
  return reason === undefined ? cellText(status) : `missed: ${cellText(reason)}`;
}

function listQuery(flags: ListFlags): Readonly<Record<string, string>> {
  const { search, uses, status, enabled, sort, descending, label = [], metadata = [] } = flags;
  const disabled = enabled === true ? 'false' : flags.disabled === true ? 'true' : undefined;
  const paused = flags.paused === true ? 'true' : undefined;
  const order = descending === true ? 'DESC' : undefined;
  const query = definedFields({ q: search, uses, status, disabled, paused, _sort: sort, _order: order });
  return { ...query, ...metadataQuery([...label, ...metadata]) };
}

/** JSON output may be kept as a job file, so it omits this read-only field. */
function schedulesQuery(isJson: boolean): Readonly<Record<string, string>> {
  return isJson ? {} : { queue_schedules: 'true' };
}

function later(left: string | null, right: string | null): string | null {
  if (typeof left !== 'string') return right;
  if (typeof right !== 'string') return left;
  return Date.parse(left) > Date.parse(right) ? left : right;
}

export function addGet(job: Command): void {
  requestAction(
    job.command('get').alias(DEPRECATED_COMMANDS['job get']).description('show a job').argument('<name>', 'job name'),
    (flags, name) => ({ operation: 'get', name, query: schedulesQuery(flags.json === true) }),
    (reply) => {
      const nowMs = Date.now();
      const job = answerOf(reply, parseExactly);
      const isPausedNow = isPaused(job.paused, nowMs);
      const rows = Object.entries({ ...job, next: nextRunTime(job) })
        .filter(([key, value]) => key !== 'id' && value !== null && value !== '' && !(isPausedNow && key === 'next'))
        .map(([key, value]) => [key, TIME_FIELDS.has(key) ? relativeTime(value, nowMs, job.zone) : cellText(value)]);
      return table(['FIELD', 'VALUE'], [...rows, ['retention', describeRetention(job)]], '');
    },
  );
}

const TIME_FIELDS = new Set(['next', 'last_success', 'last_error', 'starts_at', 'expires_at', 'created_at']);
