/** Bulk actions on selected jobs, with confirmation and per-job results. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { Act } from '../acts.ts';
import { part } from '../api.ts';
import {
  deleteJob,
  disableJob,
  enableJob,
  type JobOrder,
  type Outcome,
  pauseJob,
  resumeJob,
  runJob,
  stopRuns,
  undoOf,
  useJobOrders,
} from '../job-orders.ts';
import { say } from '../notices.ts';
import { useRights } from '../rights.ts';
import { count } from '../words.ts';
import { Allowed } from './allowed.tsx';
import { Dialog } from './dialog.tsx';
import { PauseDialog } from './pause-dialog.tsx';

const SIMPLE: readonly (readonly [text: string, order: JobOrder, question: string, act: Act])[] = [
  ['Run now', runJob, 'Run', 'run'],
  ['Resume', resumeJob, 'Resume', 'resume'],
  ['Enable', enableJob, 'Enable', 'enable'],
  ['Disable', disableJob, 'Disable', 'disable'],
  ['Stop runs', stopRuns, 'Stop the runs of', 'run-stop'],
];

interface JobOrdersProps {
  /** The selected jobs, including those on other pages. */
  readonly names: readonly string[];
  /** The jobs that the list currently shows. */
  readonly shown: readonly string[];
  readonly onChoose: (names: readonly string[]) => void;
}

type Asked = { readonly text: string; readonly order: JobOrder; readonly question: string } | 'pause' | 'delete';

export function JobOrders({ names, shown, onChoose }: JobOrdersProps) {
  const orders = useJobOrders();
  const { may } = useRights();
  const [asked, setAsked] = useState<Asked>();
  const [outcomes, setOutcomes] = useState<readonly Outcome[]>([]);
  const hidden = names.filter((name) => !shown.includes(name));
  const what = names.length === 1 ? (names[0] ?? '') : count(names.length, 'job');
  const give = (order: JobOrder, jobs = names) => {
    setAsked(undefined);
    orders.mutate({ jobs, order }, { onSuccess: (next) => tell(next) });
  };
  const tell = (next: readonly Outcome[]) => {
    onChoose(next.filter(({ hasFailed }) => hasFailed).map(({ job }) => job));
    const [first] = next;
    const isShort = next.length === 1 && first !== undefined && !first.hasFailed;
    if (isShort) say(`${first.job} ${first.text}.`);
    setOutcomes(isShort ? [] : next);
  };
  const list: ReactNode = <JobNames names={names} hidden={hidden} />;
  return (
    <>
      {names.length > 0 && (
        <div className="orders" role="toolbar" aria-label="Selected jobs" aria-busy={orders.isPending}>
          <b>{what}</b>
          {SIMPLE.filter(([, , , act]) => may(act)).map(([text, order, question]) => (
            <button
              key={text}
              type="button"
              disabled={orders.isDisabled}
              // Confirm unless the selection is a single, visible job.
              onClick={() =>
                names.length === 1 && hidden.length === 0 ? give(order) : setAsked({ text, order, question })
              }
            >
              {text}
            </button>
          ))}
          <Allowed to="pause">
            <button type="button" disabled={orders.isDisabled} onClick={() => setAsked('pause')}>
              Pause …
            </button>
          </Allowed>
          <Allowed to="delete">
            <button type="button" disabled={orders.isDisabled} onClick={() => setAsked('delete')}>
              Delete …
            </button>
          </Allowed>
          <button type="button" onClick={() => onChoose([])}>
            Clear selection
          </button>
          {(names.length > 1 || hidden.length > 0) && list}
        </div>
      )}
      {outcomes.length > 0 && (
        <Outcomes outcomes={outcomes} onClose={() => setOutcomes([])} onUndo={({ jobs, order }) => give(order, jobs)} />
      )}
      {asked === 'pause' && (
        <PauseDialog what={what} onNo={() => setAsked(undefined)} onPause={(fields) => give(pauseJob(fields))}>
          {list}
        </PauseDialog>
      )}
      {asked === 'delete' && (
        <Dialog
          title={`Delete ${what}?`}
          yes="Delete"
          isDestructive
          onNo={() => setAsked(undefined)}
          onYes={() => give(deleteJob)}
        >
          {list}
          <p>Run history is deleted too. Running attempts are allowed to finish.</p>
        </Dialog>
      )}
      {typeof asked === 'object' && (
        <Dialog
          title={`${asked.question} ${what}?`}
          yes={asked.text}
          onNo={() => setAsked(undefined)}
          onYes={() => give(asked.order)}
        >
          {list}
        </Dialog>
      )}
    </>
  );
}

/** Groups jobs with the same result on one line. */
function Outcomes(props: {
  readonly outcomes: readonly Outcome[];
  readonly onClose: () => void;
  readonly onUndo: (undo: ReturnType<typeof undoOf>) => void;
}) {
  const { outcomes, onClose, onUndo } = props;
  const undo = undoOf(outcomes);
  const texts = [...new Set(outcomes.map(({ text }) => text))];
  return (
    <section className="card outcomes" role="status">
      <ul>
        {texts.map((text) => {
          const same = outcomes.filter((outcome) => outcome.text === text);
          return (
            <li key={text} className={same[0]?.hasFailed ? 'fault' : ''}>
              {same.map(({ job }, index) => (
                <span key={job}>
                  {index === 0 ? '' : ', '}
                  <Link href={`/jobs/${part(job)}`}>{job}</Link>
                </span>
              ))}
              {`: ${text}.`}
            </li>
          );
        })}
      </ul>
      {undo.jobs.length > 0 && (
        <button type="button" className="small" onClick={() => onUndo(undo)}>
          Undo
        </button>
      )}
      <button type="button" className="small" onClick={onClose}>
        Close
      </button>
    </section>
  );
}

/** Lists the jobs that a bulk action applies to, so that none is changed unnoticed. */
interface JobNamesProps {
  readonly names: readonly string[];
  /** Selected jobs that the list does not currently show. */
  readonly hidden: readonly string[];
}

function JobNames({ names, hidden }: JobNamesProps) {
  const seen = names.filter((name) => !hidden.includes(name));
  return (
    <div className="job-names">
      {seen.length > 0 && <p>{seen.join(', ')}</p>}
      {hidden.length > 0 && (
        <p className="hidden-jobs">
          <b>Selected but not shown:</b> {hidden.join(', ')}
        </p>
      )}
    </div>
  );
}
