/** The dialog for bulk writes on runs: a preview, then the progress. */

import { useMutation } from '@tanstack/react-query';
import { createContext, type ReactNode, useContext, useEffect, useRef, useState } from 'react';
import { useOriginError } from '../api/origin-check.ts';
import { Allowed, usePermissions } from '../api/permissions.ts';
import { client } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { Surprises } from '../components/surprises.tsx';
import { showToast } from '../components/toast.ts';
import { capitalize, count } from '../format/text.ts';
import { useZone } from '../format/time.ts';
import { figure } from '../queues/queue-text.ts';
import { type BulkWrite, bulkSteps, NO_TOTALS, type Totals } from './bulk-write.ts';
import { RunSample } from './run-sample.tsx';
import { type Selector, titleOf, valueText } from './selector.ts';
import { VERBS } from './verbs.ts';

interface BulkRequest extends BulkWrite {
  /** Default: `run`. */
  readonly noun?: string;
  /** The error of the selected group. */
  readonly cause?: string | undefined;
  readonly onDone?: () => void;
}

const OpenContext = createContext<(request: BulkRequest) => void>(() => undefined);

/** Owns the dialog, because a write often removes the card with its button. */
export function BulkDialogHost({ children }: { readonly children: ReactNode }): ReactNode {
  const [request, setRequest] = useState<BulkRequest>();
  return (
    <OpenContext value={setRequest}>
      {children}
      {request !== undefined && <BulkDialog request={request} onClose={() => setRequest(undefined)} />}
    </OpenContext>
  );
}

export function BulkButton(props: BulkRequest & { readonly text?: string; readonly isSmall?: boolean }): ReactNode {
  const { verb, cause, text = VERBS[verb].button, isSmall = false } = props;
  const isOneByOne = !usePermissions().may(`runs-${verb}`);
  const open = useContext(OpenContext);
  const isCrossOrigin = useOriginError() !== undefined;
  return (
    <Allowed to={verb === 'cancel' ? 'run-stop' : `runs-${verb}`}>
      <button
        type="button"
        className={isSmall ? 'small' : undefined}
        disabled={isCrossOrigin}
        aria-label={cause && `${text}: ${cause}`}
        onClick={() => open({ ...props, isOneByOne })}
      >
        {text} …
      </button>
    </Allowed>
  );
}

function BulkDialog({ request, onClose }: Readonly<{ request: BulkRequest; onClose: () => void }>): ReactNode {
  const { verb, selectors, cause, noun = 'run' } = request;
  const { button, question, done, effect, none } = VERBS[verb];
  const zone = useZone();
  const [isAsScheduled, setIsAsScheduled] = useState(false);
  const [preview, previewError] = usePreview(request, isAsScheduled);
  const [written, setWritten] = useState(NO_TOTALS);
  const isStopped = useRef(false);
  const resultOf = ({ changed }: Totals): string => done.replace('#', count(changed, noun));
  const write = useMutation({
    mutationFn: async () => {
      let totals = NO_TOTALS;
      for await (totals of bulkSteps({ ...request, selectors: preview.previewed }, 'write')) {
        setWritten(totals);
        if (isStopped.current) break;
      }
      showToast(`${totals.isComplete ? '' : 'Stopped. '}${resultOf(totals)}`);
      if (!isStopped.current && skippedText(totals) === '') document.querySelector('dialog')?.close();
    },
    onSettled: () => {
      request.onDone?.();
      void client.invalidateQueries();
    },
  });
  const skipped = skippedText(written);
  return (
    <Dialog
      title={question.replace('#', preview.isComplete ? count(preview.matched, noun) : `${noun}s`)}
      yes={button}
      no={write.isPending ? 'Stop' : 'Close'}
      isDestructive={verb === 'cancel' || verb === 'discard'}
      isReady={preview.isComplete && preview.matched > 0 && write.isIdle}
      onYes={write.mutate}
      onNo={() => {
        isStopped.current = true;
        onClose();
      }}
    >
      <p>{preview.isComplete && preview.matched === 0 ? none : effect}</p>
      <pre className="definition">{cause ?? selectors.map((selector) => selectorText(selector, zone)).join('\n')}</pre>
      <RunSample runs={preview.sample} total={preview.matched} />
      {write.isIdle && skippedText(preview) !== '' && (
        <p role="note">
          Not included: {skippedText(preview)}. {capitalize(preview.skipped_because ?? '')}
        </p>
      )}
      <Surprises
        warnings={preview.warnings ?? []}
        isAvoided={isAsScheduled}
        isDisabled={!write.isIdle}
        onChange={setIsAsScheduled}
      />
      {!preview.isComplete && previewError === null && (
        <p role="status" className="search-progress">
          <span>
            Counting: {count(preview.matched, 'match', 'matches')} in {count(preview.scanned, 'run')}
          </span>
          <progress aria-label="Preview" />
        </p>
      )}
      {!write.isIdle && (
        <p role="status" className="search-progress">
          <span>
            {figure(written.changed)} of {figure(preview.matched)} done.{write.isPending && ' Keep this tab open.'}
          </span>
          <progress aria-label="Progress" value={written.changed} max={preview.matched} />
        </p>
      )}
      {skipped !== '' && (
        <p className="warning">
          Skipped: {skipped}. {capitalize(written.skipped_because ?? '')}
        </p>
      )}
      <ErrorMessage error={write.error ?? previewError} />
    </Dialog>
  );
}

function usePreview(request: BulkWrite, isAsScheduled: boolean): readonly [totals: Totals, error: unknown] {
  const [totals, setTotals] = useState(NO_TOTALS);
  const [error, setError] = useState<unknown>(null);
  useEffect(() => {
    let isClosed = false;
    setTotals(NO_TOTALS);
    setError(null);
    const selectors = request.selectors.map((selector) => ({
      ...selector,
      ...(isAsScheduled && { as_scheduled: 'true' }),
    }));
    const follow = async (): Promise<void> => {
      for await (const next of bulkSteps({ ...request, selectors }, 'preview')) {
        if (isClosed) return;
        setTotals(next);
      }
    };
    follow().catch(setError);
    return () => {
      isClosed = true;
    };
  }, [request, isAsScheduled]);
  return [totals, error];
}

function skippedText({ skipped }: Totals): string {
  return Object.entries(skipped)
    .map(([reason, runs]) => `${count(runs, 'run')} (${reason.replaceAll('-', ' ')})`)
    .join(', ');
}

function selectorText(selector: Selector, zone: string): string {
  const lines = Object.entries(selector).map(([field, value]) => `${titleOf(field)}: ${valueText(field, value, zone)}`);
  return lines.join('\n');
}
