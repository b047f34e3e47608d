/** The jobs that failed in a period, other than those that are listed as needing attention. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { AttentionItem } from '../../src/api/problems/schemas.ts';
import { DAY_MS } from '../../src/base/time-units.ts';
import type { Failure } from '../api/api-types.ts';
import { Card, ErrorMessage } from '../components/card.tsx';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { count, times } from '../format/text.ts';
import { formatTimeWithZone, instantOf, localOf, useZone } from '../format/time.ts';
import { displayNameOf } from '../jobs/job-list.ts';
import { runPath } from '../workflows/workflow-text.ts';
import { hasRecovered, isSpan, SINCE, useFailures, useSince } from './failures.ts';
import { jobPath } from './problems.ts';

const SHOWN_MAX = 4;

export function EarlierFailuresCard({ problems }: { readonly problems: readonly AttentionItem[] }): ReactNode {
  const zone = useZone();
  const [since, setSince] = useSince();
  const [isWhole, setIsWhole] = useState(false);
  const { data, error } = useFailures(since);
  const listed = new Set(problems.flatMap(({ job, step }) => [job, step]));
  const [items, hold] = useFrozenOnHover(data?.body.items.filter(({ job }) => !listed.has(job)) ?? [], data?.path);
  const shown = isWhole ? items : items.slice(0, SHOWN_MAX);
  return (
    <Card title="Earlier failures" note={<SinceChoice since={since} zone={zone} onChange={setSince} />} hold={hold}>
      <ErrorMessage error={error} />
      {data?.body.is_cut === false && items.length === 0 && (
        <p className="soft vacant">No {problems.length > 0 && 'other '}job failed in this period.</p>
      )}
      {shown.length > 0 && (
        <table className="glance">
          <tbody>
            {shown.map((failure) => (
              <Row key={failure.job} failure={failure} />
            ))}
          </tbody>
        </table>
      )}
      {items.length > shown.length ? (
        <button type="button" className="unfold" onClick={() => setIsWhole(true)}>
          Show {items.length - shown.length} more
        </button>
      ) : (
        data?.body.is_cut && <p className="soft vacant">Too many failures to list. Choose a shorter period.</p>
      )}
    </Card>
  );
}

function Row({ failure }: { readonly failure: Failure }): ReactNode {
  const { job, run, reason, last_at: at, disabled } = failure;
  const line = failure.error_line ?? failure.last_line;
  const zone = useZone(failure.zone);
  const cause = line === '' || reason.includes(line) ? reason : `${reason}: ${line}`;
  return (
    <tr>
      <td className="key">
        <Link href={run === null ? jobPath(job) : runPath(job, run)}>
          {displayNameOf(job)} {countsOf(failure)}
        </Link>
        <small title={cause}>{cause}</small>
      </td>
      <td className="num soft">
        {formatTimeWithZone(at, zone)}
        <small>{disabled ? 'disabled' : hasRecovered(failure) && 'recovered'}</small>
      </td>
    </tr>
  );
}

/** For example, `failed twice, missed 1 run`. */
function countsOf({ failed, missed, counted_from: from }: Failure): string {
  const least = from === null ? '' : 'at least ';
  const parts = [
    ...(failed === 0 ? [] : [failed === 1 ? 'failed' : `failed ${least}${times(failed)}`]),
    ...(missed === 0 ? [] : [`missed ${count(missed, 'run')}`]),
  ];
  return parts.join(', ') || 'had a failed attempt';
}

const CUSTOM = 'own';

interface SinceChoiceProps {
  readonly since: string;
  readonly zone: string;
  readonly onChange: (since: string) => void;
}

/** Selects the period for which failures are listed: a preset or a custom start time. */
function SinceChoice({ since, zone, onChange }: SinceChoiceProps) {
  const isCustom = !isSpan(since);
  return (
    <span className="since">
      <select
        aria-label="Period"
        value={isCustom ? CUSTOM : since}
        onChange={({ target: { value } }) => onChange(value === CUSTOM ? String(Date.now() - DAY_MS) : value)}
      >
        {SINCE.map(([value, text]) => (
          <option key={value} value={value}>
            since {text}
          </option>
        ))}
        <option value={CUSTOM}>since …</option>
      </select>
      {isCustom && (
        <input
          type="datetime-local"
          aria-label={`Start time, ${zone}`}
          value={localOf(Number(since), zone)}
          onChange={({ target: { value } }) => {
            const atMs = instantOf(value, zone);
            if (!Number.isNaN(atMs)) onChange(String(atMs));
          }}
        />
      )}
    </span>
  );
}
