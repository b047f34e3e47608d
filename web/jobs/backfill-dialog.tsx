/** The backfill dialog, the equivalent of `carillon job backfill`. */
import { type UseQueryResult, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import type { BackfillCheck } from '../../src/api/backfills/schemas.ts';
import type { Job, MissedLine, Preview } from '../../src/api/job-schemas.ts';
import { BACKFILL_PARALLEL_MAX } from '../../src/jobs/runs/backfill.ts';
import { encodeSegment, fetchJson, query } from '../api/client.ts';
import { useApi, useWrites } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { Surprises } from '../components/surprises.tsx';
import { count } from '../format/text.ts';
import { formatTime, instantOf, localOf, precisionOf, useDebounced } from '../format/time.ts';
import { InputField } from '../runs/payload-dialog.tsx';

/** The most times that one response lists, for the schedule preview and for missed times. */
const PREVIEW_MAX = 100;
const MISSED_MAX = 1_000;

/** Kinds of skipped times that the user can opt to include. */
const KINDS = [
  ['paused', 'skipped during a pause'],
  ['restored', 'between a backup and its restore, which may already have run'],
  ['skipped', 'skipped for other reasons'],
] as const;
type Kind = (typeof KINDS)[number][0];

interface BackfillDialogProps {
  readonly job: Job;
  readonly onClose: () => void;
}

export function BackfillDialog({ job, onClose }: BackfillDialogProps) {
  const { zone } = job;
  const [openedMs] = useState(Date.now);
  const [from, setFrom] = useState(() => localOf(Date.parse(job.missed?.first ?? job.created_at), zone));
  const [to, setTo] = useState(() => localOf(openedMs + 60_000, zone));
  const [isMissingOnly, setIsMissingOnly] = useState(true);
  const [also, setAlso] = useState<readonly Kind[]>([]);
  const period = { fromMs: useDebounced(instantOf(from, zone)), toMs: Math.min(instantOf(to, zone), openedMs) };
  const [isAsScheduled, setIsAsScheduled] = useState(false);
  const missed = useMissed(job.name, isMissingOnly ? period : null, also, isAsScheduled);
  const scheduled = useScheduled(job, isMissingOnly ? null : period);
  const found = isMissingOnly ? missed : scheduled;
  const { times } = found;
  const precision = precisionOf(times);
  const [first, last] = [times[0], times.at(-1)];
  const [parallel, setParallel] = useState('1');
  const [waitsForWorkflows, setWaitsForWorkflows] = useState(false);
  const starting = useWrites();
  const isWholePeriod = found.hasMore && !isMissingOnly;
  const [inputs, setInputs] = useState<Readonly<Record<string, string>>>({});
  const options = {
    parallel,
    wait_workflow: waitsForWorkflows,
    ...(isMissingOnly && { missing: true }),
    ...(Object.keys(inputs).length > 0 && { inputs }),
  };
  const path = `/v1/jobs/${encodeSegment(job.name)}/backfills`;
  const selection = isMissingOnly ? (times.length === 0 ? null : { times }) : rangeOf(period);
  const warnings = useWarnings(path, selection && { ...selection, ...options });
  const start = (): void => {
    const body = { ...(isWholePeriod ? rangeOf(period) : { times }), ...options };
    starting.mutate([{ method: 'POST', path, body }], {
      onSuccess: onClose,
    });
  };
  return (
    <Dialog
      title={`Backfill ${job.name}?`}
      yes={times.length === 0 ? 'Start' : `Start ${count(times.length, 'run')}${isWholePeriod ? ' or more' : ''}`}
      isReady={found.isKnown && times.length > 0 && !starting.isDisabled}
      onYes={start}
      onNo={onClose}
    >
      <p>
        The job runs once for each scheduled time, oldest first and behind all other work, even if you close this tab.
        Times are in {zone}.
      </p>
      <div className="pair">
        <label>
          From
          <input type="datetime-local" value={from} onChange={({ target }) => setFrom(target.value)} />
        </label>
        <label>
          To
          <input type="datetime-local" value={to} onChange={({ target }) => setTo(target.value)} />
        </label>
      </div>
      <label className="check">
        <input type="checkbox" checked={isMissingOnly} onChange={({ target }) => setIsMissingOnly(target.checked)} />
        Only missed times
      </label>
      {KINDS.filter(([kind]) => isMissingOnly && (also.includes(kind) || missed.others[kind] > 0)).map(
        ([kind, which]) => (
          <label className="check" key={kind}>
            <input
              type="checkbox"
              checked={also.includes(kind)}
              onChange={({ target }) =>
                setAlso([...also.filter((one) => one !== kind), ...(target.checked ? [kind] : [])])
              }
            />
            Include times {which}
            {also.includes(kind) ? '' : ` (${missed.others[kind]})`}
          </label>
        ),
      )}
      {Object.entries(job.inputs ?? {}).map(([name, input]) => (
        <InputField
          key={name}
          name={name}
          input={input}
          value={inputs[name] ?? String(input.default ?? '')}
          onChange={(value) => setInputs({ ...inputs, [name]: value })}
        />
      ))}
      <label>
        Parallel runs
        <input
          type="number"
          min={1}
          max={BACKFILL_PARALLEL_MAX}
          value={parallel}
          onChange={({ target }) => setParallel(target.value)}
        />
      </label>
      {(job.dependent_jobs ?? []).length > 0 && (
        <label className="check">
          <input
            type="checkbox"
            checked={waitsForWorkflows}
            onChange={({ target }) => setWaitsForWorkflows(target.checked)}
          />
          Wait for dependent jobs before starting the next time
        </label>
      )}
      <p role="status">
        {!found.isKnown
          ? 'Loading …'
          : first === undefined || last === undefined
            ? `No matching times.${isMissingOnly ? ' Clear “Only missed times” to run every scheduled time in the period.' : ''}`
            : `${first === last ? 'At' : 'From'} ${formatTime(first, zone, precision)}${first === last ? '' : ` to ${formatTime(last, zone, precision)}`}, ${zone}.`}
        {found.hasMore &&
          (isWholePeriod
            ? ` These are the first ${times.length}; the backfill covers the whole period.`
            : ` This covers only the last ${times.length}. Backfill the rest afterwards.`)}
      </p>
      <Surprises
        warnings={[...warnings, ...missed.warnings]}
        isAvoided={isMissingOnly && isAsScheduled}
        onChange={setIsAsScheduled}
      />
      <ErrorMessage error={found.error ?? starting.error} />
    </Dialog>
  );
}

/** A failed check shows nothing, because starting the backfill reports the same error. */
function useWarnings(path: string, request: object | null): readonly string[] {
  const text = useDebounced(JSON.stringify(request));
  const { data } = useQuery({
    queryKey: [`${path}/check`, text],
    queryFn: () => fetchJson<BackfillCheck>(`${path}/check`, { method: 'POST', body: JSON.parse(text) }),
    enabled: text !== 'null',
    retry: false,
    gcTime: 0,
  });
  return data?.body.warnings.concat(data.body.refusal ?? []) ?? [];
}

interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

const NO_OTHERS: MissedLine['others'] = { paused: 0, restored: 0, skipped: 0 };

/** Loads the times recorded as missed, under the schedules in effect at the time. Null disables the query. */
function useMissed(job: string, period: Period | null, also: readonly Kind[], isAsScheduled: boolean) {
  const range = rangeOf(period);
  const wanted = range && {
    ...range,
    also: also.join(),
    ...(isAsScheduled && { as_scheduled: 'true' }),
    times: MISSED_MAX,
    limit: 1,
  };
  const found = useApi<readonly MissedLine[]>(wanted && `/v1/jobs/${encodeSegment(job)}/missed${query(wanted)}`, false);
  const [line] = range === null ? [] : (found.data?.body ?? []);
  const { times = [], count: all = 0, others = NO_OTHERS } = line ?? {};
  return {
    times: times.toReversed(),
    others,
    warnings: (range && found.data?.warnings) ?? [],
    hasMore: all > times.length,
    isKnown: range === null || isFresh(found),
    error: found.error,
  };
}

/** Loads the times of the current schedule, regardless of their outcome. */
function useScheduled({ name: job, max_runs: maxRuns }: Job, period: Period | null) {
  const range = rangeOf(period);
  // The preview's `from` is exclusive.
  const after = range && { from: new Date(Date.parse(range.from) - 1).toISOString(), count: PREVIEW_MAX };
  const found = useApi<Preview>(after && `/v1/jobs/${encodeSegment(job)}/preview${query(after)}`, false);
  const all = range === null ? [] : (found.data?.body.times ?? []);
  const times = all.map(({ utc }) => utc).filter((time) => Date.parse(time) <= (period?.toMs ?? 0));
  return {
    times,
    hasMore: times.length === Math.min(PREVIEW_MAX, maxRuns || PREVIEW_MAX),
    isKnown: range === null || isFresh(found),
    error: found.error,
  };
}

function rangeOf(period: Period | null) {
  if (period === null || !(period.fromMs <= period.toMs)) return null;
  return { from: new Date(period.fromMs).toISOString(), to: new Date(period.toMs).toISOString() };
}

/** Cached data does not count, because a missed time may have run since. */
function isFresh({
  data,
  isPlaceholderData,
  isFetching,
}: Pick<UseQueryResult, 'data' | 'isPlaceholderData' | 'isFetching'>) {
  return data !== undefined && !isPlaceholderData && !isFetching;
}
