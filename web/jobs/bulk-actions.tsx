/** Bulk actions on selected jobs, with confirmation and per-job results. */

import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import { encodeSegment } from '../api/client.ts';
import { Allowed, usePermissions } from '../api/permissions.ts';
import type { UiOperation } from '../api/required-roles.ts';
import { Dialog } from '../components/dialog.tsx';
import { ServerText } from '../components/server-text.tsx';
import { showToast } from '../components/toast.ts';
import { BulkButton } from '../finder/bulk-dialog.tsx';
import { count } from '../format/text.ts';
import {
  type ActionResult,
  DELETED,
  deleteJob,
  disableJob,
  enableJob,
  type JobAction,
  pauseJob,
  resumeJob,
  runJob,
  undoOf,
  useJobActions,
} from './actions.ts';
import { forgetDeletion } from './last-deletion.ts';
import { LostRuns } from './lost-runs.tsx';
import { PauseDialog } from './pause-dialog.tsx';

const SIMPLE: readonly (readonly [text: string, order: JobAction, question: string, act: UiOperation])[] = [
  ['Run now', runJob, 'Run', 'run'],
  ['Resume', resumeJob, 'Resume', 'resume'],
  ['Enable', enableJob, 'Enable', 'enable'],
  ['Disable', disableJob, 'Disable', 'disable'],
];

interface BulkActionsProps {
  /** The selected jobs, including those on other pages. */
  readonly names: readonly string[];
  /** The jobs that the list currently shows. */
  readonly shown: readonly string[];
  readonly onChoose: (names: readonly string[]) => void;
}

type OpenDialog = { readonly text: string; readonly order: JobAction; readonly question: string } | 'pause' | 'delete';

export function BulkActions({ names, shown, onChoose }: BulkActionsProps) {
  const actions = useJobActions();
  const { may } = usePermissions();
  const [dialog, setDialog] = useState<OpenDialog>();
  const [outcomes, setOutcomes] = useState<readonly ActionResult[]>([]);
  const hidden = names.filter((name) => !shown.includes(name));
  const what = names.length === 1 ? (names[0] ?? '') : count(names.length, 'job');
  const perform = (order: JobAction, jobs = names) => {
    setDialog(undefined);
    actions.mutate({ jobs, order }, { onSuccess: (next) => report(next.filter(({ text }) => text !== DELETED)) });
  };
  const report = (next: readonly ActionResult[]) => {
    onChoose(next.filter(({ hasFailed }) => hasFailed).map(({ job }) => job));
    const [first] = next;
    const isShort = next.length === 1 && first !== undefined && !first.hasFailed;
    if (isShort) showToast(`${first.job} ${first.text}.`);
    setOutcomes(isShort ? [] : next);
  };
  const list: ReactNode = <JobNames names={names} hidden={hidden} />;
  return (
    <>
      {names.length > 0 && (
        <div className="orders" role="toolbar" aria-label="Selected jobs" aria-busy={actions.isPending}>
          <b>{actions.isPending ? `${actions.done} of ${what} done` : what}</b>
          {SIMPLE.filter(([, , , act]) => may(act)).map(([text, order, question]) => (
            <button
              key={text}
              type="button"
              disabled={actions.isDisabled}
              // Confirm unless the selection is a single, visible job.
              onClick={() =>
                names.length === 1 && hidden.length === 0 ? perform(order) : setDialog({ text, order, question })
              }
            >
              {text}
            </button>
          ))}
          <BulkButton verb="cancel" selectors={names.map((job) => ({ job, phase: 'waiting,running,retrying' }))} />
          <Allowed to="pause">
            <button type="button" disabled={actions.isDisabled} onClick={() => setDialog('pause')}>
              Pause …
            </button>
          </Allowed>
          <Allowed to="delete">
            <button type="button" disabled={actions.isDisabled} onClick={() => setDialog('delete')}>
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
        <Outcomes
          outcomes={outcomes}
          onClose={() => setOutcomes([])}
          onUndo={({ jobs, order }) => perform(order, jobs)}
        />
      )}
      {dialog === 'pause' && (
        <PauseDialog
          policy="run"
          what={what}
          onNo={() => setDialog(undefined)}
          onPause={(pause, shouldHold) => perform(pauseJob(pause, shouldHold))}
        >
          {list}
        </PauseDialog>
      )}
      {dialog === 'delete' && (
        <Dialog
          title={`Delete ${what}?`}
          yes="Delete"
          isDestructive
          onNo={() => setDialog(undefined)}
          onYes={() => {
            forgetDeletion();
            perform(deleteJob);
          }}
        >
          {list}
          <p>Run history is deleted too. Running attempts are allowed to finish.</p>
          <LostRuns jobs={names} />
        </Dialog>
      )}
      {typeof dialog === 'object' && (
        <Dialog
          title={`${dialog.question} ${what}?`}
          yes={dialog.text}
          onNo={() => setDialog(undefined)}
          onYes={() => perform(dialog.order)}
        >
          {list}
        </Dialog>
      )}
    </>
  );
}

/** Groups jobs with the same result on one line. */
function Outcomes(props: {
  readonly outcomes: readonly ActionResult[];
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
                  <Link href={`/jobs/${encodeSegment(job)}`}>{job}</Link>
                </span>
              ))}
              <ServerText>{`: ${text}.`}</ServerText>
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
