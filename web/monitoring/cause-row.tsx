/** The overview's row for a cause that several jobs share. */
import type { ReactNode } from 'react';
import type { AttentionCause } from '../../src/api/problems/schemas.ts';
import { definitionOf, remedyOfCause } from '../../src/jobs/problems/problems.ts';
import { ManualLink } from '../components/manual-link.tsx';
import { StatusIcon } from '../components/status-icon.tsx';
import { capitalize, count } from '../format/text.ts';
import { formatTimeWithZone, useZone } from '../format/time.ts';
import { appearanceOf, causeText } from './problems.ts';

const NAMES_SHOWN = 3;

interface CauseRowProps {
  readonly shared: AttentionCause;
  /** Whether the list shows only this cause's jobs. */
  readonly isSelected: boolean;
  readonly onToggle: () => void;
}

export function CauseRow({ shared, isSelected, onToggle }: CauseRowProps): ReactNode {
  const zone = useZone();
  const { kind, jobs, since } = shared;
  const cause = causeText(shared, zone);
  const { title, remedy } = definitionOf(kind);
  const names = isSelected ? shared.names : shared.names.slice(0, NAMES_SHOWN);
  const sinceMs = Date.parse(since);
  return (
    <div className="need">
      <StatusIcon kind={appearanceOf(shared).status} />
      <div className="need-job">
        {count(jobs, 'job')} <p>Same cause · since {formatTimeWithZone(sinceMs - (sinceMs % 60_000), zone)}</p>
      </div>
      <div className="need-problems">
        <div className="need-problem">
          <div>
            {capitalize(title)}: {names.join(', ')}
            {jobs > names.length && ` and ${(jobs - names.length).toLocaleString('en')} more`}{' '}
            <code className="last-line" title={cause}>
              {cause}
            </code>
            <p>{remedyOfCause(kind, shared.key) ?? remedy}</p>
          </div>
          <div className="act">
            <ManualLink problem={kind}>Help</ManualLink>
            <button type="button" className="small" onClick={onToggle}>
              {isSelected ? 'Show all problems' : 'Show jobs'}
            </button>
          </div>
        </div>
      </div>
    </div>
  );
}
