/** One job in the preview of a crontab, with its own warnings and its suggested command. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { encodeSegment } from '../api/client.ts';
import { ServerText } from '../components/server-text.tsx';
import { formatTimeWithZone, useZone } from '../format/time.ts';
import type { ActionResult } from '../jobs/actions.ts';
import type { PreviewedJob } from './crontab-requests.ts';
import { suggestionOf, warningsOf } from './crontab-warnings.ts';

interface EntryProps {
  readonly job: PreviewedJob;
  /** The warnings that are stated above the list. */
  readonly shared: ReadonlySet<string>;
  readonly result: ActionResult | undefined;
  /** Accepts or withdraws the suggested command. Undefined if the command cannot be changed. */
  readonly onCorrect: ((isAccepted: boolean) => void) | undefined;
}

export function Entry({ job, shared, result, onCorrect }: EntryProps): ReactNode {
  const { document, place, plan, refusal, originalCommand } = job;
  const zone = useZone(plan?.zone);
  const next = refusal === undefined && result === undefined ? plan?.next_after?.[0] : undefined;
  const isCorrected = document['command'] !== originalCommand;
  const suggestion = isCorrected ? undefined : suggestionOf(job);
  const action = isCorrected ? 'Keep the original command' : 'Use this command';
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
      {(suggestion !== undefined || isCorrected) && (
        <div className="suggested-command">
          <div>
            <p className="soft">
              {isCorrected ? 'The job uses the suggested command.' : 'Suggested command'}
              {suggestion && `${suggestion.remarks && ` (${suggestion.remarks})`}:`}
            </p>
            {suggestion && <pre>{suggestion.command}</pre>}
          </div>
          {onCorrect && (
            <button
              type="button"
              className="small"
              aria-label={`${action} for line ${place}`}
              onClick={() => onCorrect(!isCorrected)}
            >
              {action}
            </button>
          )}
        </div>
      )}
      {refusal !== undefined && <p className="fault">Skipped: {refusal}</p>}
      {result !== undefined && (
        <p className={result.hasFailed ? 'fault' : ''}>
          <Link href={`/jobs/${encodeSegment(result.job)}`}>{result.job}</Link> {result.text}.
        </p>
      )}
    </li>
  );
}
