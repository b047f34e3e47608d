/** The button and dialog that export the runs of a selector. */

import { useMutation } from '@tanstack/react-query';
import { type ReactNode, useEffect, useRef, useState } from 'react';
import type { ExportFormat } from '../../src/jobs/runs/run-export.ts';
import { ApiError } from '../api/client.ts';
import { Choice } from '../components/choice.tsx';
import { Dialog } from '../components/dialog.tsx';
import { ServerText } from '../components/server-text.tsx';
import { count } from '../format/text.ts';
import { exportRuns } from './export-runs.ts';
import type { Selector } from './selector.ts';

const FORMATS = [
  ['csv', 'CSV'],
  ['jsonl', 'JSON lines'],
] as const;

export function ExportButton({ selector }: { readonly selector: Selector }): ReactNode {
  const [isOpen, setIsOpen] = useState(false);
  return (
    <>
      <button type="button" onClick={() => setIsOpen(true)}>
        Export …
      </button>
      {isOpen && <ExportDialog selector={selector} onClose={() => setIsOpen(false)} />}
    </>
  );
}

function ExportDialog({ selector, onClose }: Readonly<{ selector: Selector; onClose: () => void }>): ReactNode {
  const [format, setFormat] = useState<ExportFormat>('csv');
  const [hasPayloads, setHasPayloads] = useState(false);
  const [runs, setRuns] = useState(0);
  const running = useRef<AbortController>(null);
  useEffect(() => () => running.current?.abort(), []);
  const {
    mutate,
    isPending,
    data: warnings,
    error,
  } = useMutation({
    mutationFn: () => {
      setRuns(0);
      running.current = new AbortController();
      return exportRuns({ selector, format, hasPayloads, signal: running.current.signal, onProgress: setRuns });
    },
  });
  return (
    <Dialog
      title="Export runs"
      yes="Export"
      no={isPending ? 'Stop' : 'Close'}
      isReady={!isPending}
      onYes={mutate}
      onNo={onClose}
    >
      <p>
        Downloads all {Object.keys(selector).length === 0 ? 'retained runs' : 'runs that match the filters'}, job by
        job.
      </p>
      <Choice label="Format" values={FORMATS} value={format} onChange={setFormat} />
      <label className="check">
        <input type="checkbox" checked={hasPayloads} onChange={({ target }) => setHasPayloads(target.checked)} />
        Include payloads and headers
      </label>
      <p role="status" className="search-progress">
        {isPending && <span>{count(runs, 'run')} so far. Keep this tab open.</span>}
        {isPending && <progress aria-label="Progress" />}
        {warnings !== undefined && `Exported ${count(runs, 'run')}.`}
      </p>
      {warnings?.map((warning) => (
        <p key={warning} role="alert">
          Warning: <ServerText>{warning}</ServerText>.
        </p>
      ))}
      {error !== null && (
        <p className="fault" role="alert">
          The export failed after {count(runs, 'run')}, and no file was saved: {causeOf(error)}
        </p>
      )}
    </Dialog>
  );
}

function causeOf(error: Error): string {
  if (error instanceof ApiError) return error.message;
  return error instanceof DOMException && error.name !== 'TimeoutError'
    ? 'the browser cannot store a file of this size. Use carillon run list --format instead.'
    : 'the server did not respond.';
}
