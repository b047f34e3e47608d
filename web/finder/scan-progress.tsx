/** How far a scan has got, with a button that stops or continues it. */
import type { ReactNode } from 'react';
import { ErrorMessage } from '../components/card.tsx';
import type { Scan } from './use-scan.ts';

interface ScanProgressProps {
  readonly scan: Scan<{ readonly next: string | null }>;
  readonly text: string | undefined;
  readonly share?: number | undefined;
}

export function ScanProgress({
  scan: { found, error, isRunning, stop, resume },
  text,
  share,
}: ScanProgressProps): ReactNode {
  const isComplete = found?.next === null;
  return (
    <>
      <div className="search-progress">
        <span role="status">
          {[isComplete ? '' : isRunning ? 'Searching' : 'Stopped', text].filter(Boolean).join(': ')}
        </span>
        {isRunning && <progress aria-label="Search progress" value={share} />}
        {!isComplete && (
          <button type="button" onClick={isRunning ? stop : resume}>
            {isRunning ? 'Stop' : 'Continue'}
          </button>
        )}
      </div>
      <ErrorMessage error={error} />
    </>
  );
}
