/** One job in the preview of a crontab, with its own warnings. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { encodeSegment } from '../api/client.ts';
import { ServerText } from '../components/server-text.tsx';
import { formatTimeWithZone, useZone } from '../format/time.ts';
import type { ActionResult } from '../jobs/actions.ts';
import type { PreviewedJob } from './crontab-requests.ts';
import { warningsOf } from './crontab-warnings.ts';

interface EntryProps {
  readonly job: PreviewedJob;
  /** The warnings that are stated above the list. */
  readonly shared: ReadonlySet<string>;
  readonly result: ActionResult | undefined;
}

export function Entry({ job, shared, result }: EntryProps): ReactNode {
  const { document, place, plan, refusal } = job;
  const zone = useZone(plan?.zone);
  const next = refusal === undefined && result === undefined ? plan?.next_after?.[0] : undefined;
  return (
    <li className="paragraphs">
      <p>
        <b>{document.name}</b>{' '}
        <span className="soft">
          line {place}, <code>{String(document['schedule'])}</code> {plan?.zone}
          {next !== undefined && `, next due ${formatTimeWithZone(next, zone)}`}
        </span>
      </p>
      <pre>{String(document['command'])}</pre>
      {warningsOf(job)
        .filter((text) => !shared.has(text))
        .map((text) => (
          <p key={text} className="warning">
            <ServerText>{text}</ServerText>
          </p>
        ))}
      {refusal !== undefined && <p className="fault">Skipped: {refusal}</p>}
      {result !== undefined && (
        <p className={result.hasFailed ? 'fault' : ''}>
          <Link href={`/jobs/${encodeSegment(result.job)}`}>{result.job}</Link> {result.text}.
        </p>
      )}
    </li>
  );
}
