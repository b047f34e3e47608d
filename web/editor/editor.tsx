/**
 * The job editor. The draft is one JSON document: the form, the YAML and the JSON each edit it, and leave alone what
 * they cannot express. The server validates it, and supplies the facts of the summary.
 */
import { useMutation } from '@tanstack/react-query';
import { type ReactNode, useEffect, useState } from 'react';
import { Link, useLocation } from 'wouter';
import { needsPayload } from '../api/api-types.ts';
import { ApiError, encodeSegment, type FieldError } from '../api/client.ts';
import { useOriginError } from '../api/origin-check.ts';
import { Allowed, usePermissions } from '../api/permissions.ts';
import { client } from '../api/queries.ts';
import { hasDefaultTargets, useSettings } from '../api/settings.ts';
import { recordWarning } from '../api/write-warnings.ts';
import { ErrorMessage, PageHeader } from '../components/card.tsx';
import { showServerToast } from '../components/toast.ts';
import { type Document, isEmpty, valueAt } from '../format/job-document.ts';
import { Changes } from './changes.tsx';
import { Conflict } from './conflict.tsx';
import { type BaseVersion, impliedValue, optionPath } from './definition.ts';
import { FormContext, type FormState } from './fields.tsx';
import { type JobCheck, useJobCheck } from './job-check.ts';
import { type JobDraft, useJobDraft } from './job-draft.ts';
import { focusField, JobForm, reportInvalidDate } from './job-form.tsx';
import { isNewJob, type Saving, saveJob } from './job-requests.ts';
import { JobViews } from './job-views.tsx';
import { Problems } from './problems.tsx';
import { defaultTimeout } from './summary-text.ts';

interface EditorProps {
  /** The key of the stored draft. */
  readonly page: string;
  readonly first: BaseVersion;
  /** Undefined for a new job or a copy. */
  readonly name: string | undefined;
}

export function Editor({ page, first, name }: EditorProps): ReactNode {
  const [, navigate] = useLocation();
  const job = useJobDraft(page, first);
  const { document, base } = job;
  const check = useJobCheck(document);
  const saving = useMutation({ mutationFn: saveJob, onSettled: () => void client.invalidateQueries() });
  const { caller, may } = usePermissions();
  const isCrossOrigin = useOriginError() !== undefined;
  const isReadOnly = caller !== undefined && !may('put');
  const isNew = isNewJob(document, base);
  const isBroken = job.source?.error !== undefined;
  // Any edit ends a failed save, and another name ends a conflict.
  const saveError = saving.variables?.document === document ? saving.error : null;
  const stored = saving.data?.type === 'conflict' && !isNew ? saving.data.stored : undefined;
  const error = saveError ?? check.refusal ?? check.error;
  const faults = error instanceof ApiError ? faultsInForm(error.faults, document) : [];
  // Do not flag empty fields until the user tries to save.
  const isFlagged = ({ field }: FieldError): boolean => !saving.isIdle || !isEmpty(valueAt(check.document, field));
  const form = useFormState(job, check, faults.filter(isFlagged));
  useEffect(() => {
    if (saveError !== null) focusField(':has(.fault)');
  }, [saveError]);
  // The editor shows the job's warnings itself, so the banner about its last save would repeat them.
  useEffect(() => {
    if (name !== undefined) recordWarning(`/v1/jobs/${encodeSegment(name)}`, []);
  }, [name]);

  const save = (request: Saving): void => {
    if (reportInvalidDate()) return;
    saving.mutate(request, {
      onSuccess: (result) => {
        if (result.type === 'conflict') return;
        job.drop();
        showServerToast(result.error ?? '', result.message);
        navigate(result.path);
      },
    });
  };
  const isBlocked = saving.isPending || isCrossOrigin || isBroken || stored !== undefined;
  return (
    <FormContext value={form}>
      <PageHeader
        title={name === undefined ? 'New job' : isReadOnly ? `Definition of ${name}` : `Edit ${name}`}
        actions={<DiscardButton job={job} first={first} />}
      >
        {isReadOnly && <p>Editing jobs requires the operator role. You are signed in as a {caller.role}.</p>}
        {job.isFromBefore && <p>Your unsaved draft was restored.</p>}
        {isNew && name !== undefined && document['name'] !== '' && (
          <p>Changing the name creates a new job and leaves {name} unchanged.</p>
        )}
      </PageHeader>
      {stored !== undefined && (
        <Conflict
          versions={{ base: base.document, mine: document, theirs: stored.document }}
          isGone={stored.index === null}
          onBack={saving.reset}
          onSave={(merged) => {
            job.begin(stored, merged);
            save({ document: merged, base: stored, runsNow: saving.variables?.runsNow === true });
          }}
        />
      )}
      <div className="editor">
        <JobForm isNew={name === undefined} isDisabled={isBroken || isReadOnly} onExecutor={job.chooseExecutor} />
        <section className="card review" aria-label="Review" aria-busy={!check.isCurrent}>
          <JobViews job={job} check={check} isReadOnly={isReadOnly} />
          <footer>
            <Problems check={check} hasNameField={name === undefined} isReadOnly={isReadOnly || isBroken} />
            {isNew && check.answer?.exists === true && !saving.isPending && (
              <p className="fault">A job with this name already exists. Choose another name.</p>
            )}
            {faults.length === 0 && <ErrorMessage error={error} />}
            {!isNew && !isReadOnly && <Changes before={base.document} after={document} />}
            <div className="act">
              <Allowed to="put">
                <button
                  type="button"
                  className="main"
                  disabled={isBlocked}
                  onClick={() => save({ document, base, runsNow: false })}
                >
                  Save
                </button>
                {!needsPayload(document) && (
                  <button type="button" disabled={isBlocked} onClick={() => save({ document, base, runsNow: true })}>
                    Save and run now
                  </button>
                )}
              </Allowed>
              <Link
                className="btn"
                onClick={job.drop}
                href={name === undefined ? '/jobs' : `/jobs/${encodeSegment(name)}`}
              >
                {isReadOnly ? 'Back' : 'Cancel'}
              </Link>
            </div>
          </footer>
        </section>
      </div>
    </FormContext>
  );
}

function useFormState({ document, change }: JobDraft, check: JobCheck, faults: readonly FieldError[]): FormState {
  const settings = useSettings();
  const implied = (path: string): unknown =>
    path === 'timeout'
      ? (valueAt(document, 'executor_config.timeout') ?? defaultTimeout(document))
      : impliedValue(document, path, settings !== undefined && hasDefaultTargets(settings));
  const inSchedule = /TZ=/.test(String(document['schedule'])) ? check.timing?.zone : undefined;
  const zone = knownZone(inSchedule ?? (document['timezone'] || settings?.default_zone));
  return { document, faults, change, implied, zone, receivers: check.receivers };
}

/** Returns undefined for a zone that is still being typed. */
function knownZone(name: unknown): string | undefined {
  try {
    return new Intl.DateTimeFormat('en', { timeZone: String(name) }).resolvedOptions().timeZone;
  } catch {
    return undefined;
  }
}

/** The server reports an error in the `command` shorthand under the fields that it stands for. */
function faultsInForm(faults: readonly FieldError[], document: Document): readonly FieldError[] {
  const isCommand = (field: string): boolean =>
    field === 'executor_config.command' || (field === 'executor' && !document['executor']);
  return faults.map((fault) => (isCommand(fault.field) ? { ...fault, field: optionPath(document, 'command') } : fault));
}

function DiscardButton({ job, first }: { readonly job: JobDraft; readonly first: BaseVersion }): ReactNode {
  const [discarded, setDiscarded] = useState<JobDraft>();
  if (!job.isChanged && discarded !== undefined)
    return (
      <button type="button" onClick={() => job.begin(discarded.base, discarded.document)}>
        Restore my changes
      </button>
    );
  const discard = (): void => {
    setDiscarded(job);
    job.begin(first, first.document);
  };
  return (
    <Allowed to="put">
      <button type="button" disabled={!job.isChanged} onClick={discard}>
        Discard changes
      </button>
    </Allowed>
  );
}
