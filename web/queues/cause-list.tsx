/** A queue's failed or retrying runs, grouped by error. */
import { type ReactNode, useState } from 'react';
import type { FailureGroup, KeptFailure } from '../../src/api/failures/schemas.ts';
import { useUrlState } from '../components/url-state.ts';
import { formatTimeWithZone, useZone } from '../format/time.ts';
import { RunType } from '../runs/run-type.tsx';
import { figure } from './queue-text.ts';
import { RUNS_ID } from './runs-card.tsx';

const SHOWN_MAX = 5;
export const EXAMPLES_MAX = 50;

interface CauseListProps {
  readonly state: 'failed' | 'retrying';
  readonly groups: readonly FailureGroup[];
  /** The newest runs, whose errors show what a group's placeholders stand for. */
  readonly examples: readonly Pick<KeptFailure, 'group' | 'error'>[];
  readonly total: number;
  readonly actions: (group: FailureGroup) => ReactNode;
}

export function causeText({ type, error }: FailureGroup): string {
  return type === undefined ? error : `${type}: ${error}`;
}

function messagesText({ messages, has_more_messages: hasMore }: FailureGroup): string {
  if (hasMore) return messages > 1 ? `At least ${messages} different messages. ` : '';
  return messages === 1 ? 'One message. ' : `${messages} different messages. `;
}

export function CauseList({ state, groups, examples, total, actions }: CauseListProps): ReactNode {
  const zone = useZone();
  const [, write] = useUrlState();
  const [isWhole, setIsWhole] = useState(false);
  const view = ({ id }: FailureGroup): void => {
    write('key', '');
    write('state', state);
    write('group', id);
    document.getElementById(RUNS_ID)?.focus();
  };
  const example = ({ id, error: pattern }: FailureGroup): ReactNode => {
    const error = examples.find(({ group }) => group === id)?.error ?? pattern;
    return error !== pattern && <code className="last-line example">Example: {error}</code>;
  };
  return (
    <>
      <ul className="causes">
        {groups.slice(0, isWhole ? undefined : SHOWN_MAX).map((group) => (
          <li key={group.id}>
            <b>
              {figure(group.count)}
              <meter aria-label={`Share of all ${state} runs`} value={group.count} max={total} />
            </b>
            <div>
              <RunType type={group.type} />
              <code className="last-line" title={group.error}>
                {group.error}
              </code>
              {example(group)}
              <p className="soft">
                {messagesText(group)}Last at {formatTimeWithZone(group.last_at, zone)}, first at{' '}
                {formatTimeWithZone(group.first_at, zone)}.{' '}
                <button
                  type="button"
                  className="link"
                  aria-label={`View runs: ${causeText(group)}`}
                  onClick={() => view(group)}
                >
                  View runs
                </button>
              </p>
            </div>
            {actions(group)}
          </li>
        ))}
      </ul>
      {!isWhole && groups.length > SHOWN_MAX && (
        <button type="button" className="older" onClick={() => setIsWhole(true)}>
          Show {groups.length - SHOWN_MAX} more
        </button>
      )}
    </>
  );
}
