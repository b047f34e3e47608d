/** The job editor: a form and its JSON side by side, validated by the server as the user types. */
import { keepPreviousData, useMutation, useQuery } from '@tanstack/react-query';
import { type FormEvent, useEffect, useRef, useState } from 'react';
import { Link, useLocation, useSearchParams } from 'wouter';
import type { Check, Job } from '../../src/api/job-schemas.ts';
import { LATEST_DEFAULTS } from '../../src/jobs/defaults.ts';
import { DOCUMENT_FIELDS } from '../../src/jobs/job-fields.ts';
import { ApiError, encodeSegment, type FieldError, fetchJson, fetchResponse } from '../api/client.ts';
import { useOriginError } from '../api/origin-check.ts';
import { Allowed, usePermissions } from '../api/permissions.ts';
import { client } from '../api/queries.ts';
import { type Settings, useSettings } from '../api/settings.ts';
import { ErrorMessage, PageHeader } from '../components/card.tsx';
import { showToast } from '../components/toast.ts';
import { Conflict } from '../editor/conflict.tsx';
import { type BaseVersion, loadDraft } from '../editor/draft-store.ts';
import { FieldErrorText, FormContext } from '../editor/fields.tsx';
import { descriptionOf, isShown } from '../editor/form-fields.ts';
import { editableDefinition, impliedValue } from '../editor/implied-values.ts';
import { type JobDraft, useJobDraft } from '../editor/job-draft.ts';
import { JobForm } from '../editor/job-form.tsx';
import { parseExactly } from '../format/exact-json.ts';
import { type Document, valueAt, writeDraft } from '../format/job-document.ts';
import { useDebounced } from '../format/time.ts';
import { NoSuchJob } from '../jobs/no-jobs.tsx';

const BLANK: BaseVersion = {
  document: { name: '', schedule: '', command: '', defaults: LATEST_DEFAULTS },
  index: null,
};

/** Edits an existing job, a copy of one, or a new job. */
export function EditorPage({ name }: { readonly name?: string }) {
  const [params] = useSearchParams();
  const source = name ?? params.get('from');
  const stored = useQuery({
    queryKey: ['definition', source],
    enabled: source !== null,
    queryFn: ({ signal }) => readJob(source ?? '', signal),
    // A cached version would be mistaken for the latest.
    gcTime: 0,
    refetchOnWindowFocus: false,
  });
  if (source === null) return <Editor key="new" page="new" first={BLANK} />;
  // Once the job has loaded, a failed refetch must not discard the user's input.
  if (stored.data === undefined || stored.isPlaceholderData)
    return stored.isError ? <ErrorMessage error={stored.error} /> : <PageHeader title={source} />;
  const page = `${name === undefined ? 'copy' : 'edit'} ${source}`;
  const { document, index } = stored.data;
  const copy: BaseVersion = { document: { ...document, name: '' }, index: null };
  // A job that was deleted during the edit can be recreated from the draft.
  const first = index === null ? loadDraft(page)?.base : name === undefined ? copy : stored.data;
  if (first === undefined) return <NoSuchJob name={source} />;
  return <Editor key={page} page={page} first={first} {...(name === undefined ? {} : { name })} />;
}

interface EditorProps {
  readonly page: string;
  readonly first: BaseVersion;
  readonly name?: string;
}

function Editor({ page, first, name }: EditorProps) {
  const [, navigate] = useLocation();
  const job = useJobDraft(page, first);
  const { draft, document, base } = job;
  const [isSubmitted, setIsSubmitted] = useState(false);
  const isNew = isNewJob(document, base);
  const [conflicting, setStored] = useState<BaseVersion>();
  // Another name ends a conflict.
  const stored = isNew ? undefined : conflicting;
  const settings = useSettings();
  const defaults = document['defaults'] ?? (isNew ? settings?.defaults : base.document['defaults']);
  const implied = (path: string): unknown => impliedValue({ ...document, defaults }, path, settings);
  const [discarded, setDiscarded] = useState<Pick<JobDraft, 'base' | 'document'>>();
  const saving = useSaveJob();
  const isCrossOrigin = useOriginError() !== undefined;
  const { caller, may } = usePermissions();
  const isReadOnly = caller !== undefined && !may('put');
  const check = useCheck(draft.type === 'document' ? draft.document : null);
  const timing = useTiming({ ...document, defaults }, check, name);
  const refused = saving.error instanceof ApiError ? saving.error : check.refusal;
  // Do not flag empty fields until the user tries to save.
  const faults = (refused?.faults ?? []).filter(({ field }) => isSubmitted || !isEmpty(valueAt(document, field)));
  const form = useRef<HTMLFormElement>(null);
  useEffect(() => {
    if (saving.error !== null) focusFirstError(form.current);
  }, [saving.error]);
  const edit =
    <Values extends readonly unknown[]>(change: (...values: Values) => void) =>
    (...values: Values) => {
      saving.reset();
      change(...values);
    };

  const save = (version: BaseVersion, written = document) => {
    setStored(undefined);
    saving.mutate(
      { document: written, base: version },
      {
        onSuccess: (result) => {
          if (result.type === 'changed') return setStored(result.stored);
          job.drop();
          const { body } = result;
          showToast(`${body.name} was saved.`);
          navigate(`/jobs/${encodeSegment(body.name)}`);
        },
      },
    );
  };
  const submit = (event: FormEvent) => {
    event.preventDefault();
    setIsSubmitted(true);
    if (draft.type === 'document' && !saving.isPending) save(base);
  };
  const discard = () => {
    setDiscarded({ base, document });
    job.begin(first, first.document);
  };
  return (
    <form ref={form} className="editor" onSubmit={submit} noValidate>
      <PageHeader
        title={name === undefined ? 'New job' : isReadOnly ? `Definition of ${name}` : `Edit ${name}`}
        actions={
          <>
            {job.isChanged ? (
              <button type="button" onClick={edit(discard)}>
                Discard changes
              </button>
            ) : (
              discarded !== undefined && (
                <button type="button" onClick={edit(() => job.begin(discarded.base, discarded.document))}>
                  Restore my changes
                </button>
              )
            )}
            <Link className="btn" href={name === undefined ? '/jobs' : `/jobs/${encodeSegment(name)}`}>
              {isReadOnly ? 'Back' : 'Cancel'}
            </Link>
            <Allowed to="put">
              <button
                type="submit"
                className="main"
                disabled={saving.isPending || isCrossOrigin || draft.type === 'broken' || stored !== undefined}
              >
                Save
              </button>
            </Allowed>
            {(faults.length === 0 || !isSubmitted) && <ErrorMessage error={saving.error} />}
          </>
        }
      >
        {isReadOnly && <p>Editing jobs requires the operator role. You are signed in as a {caller.role}.</p>}
        {job.isFromBefore && <p>Your unsaved draft was restored.</p>}
        {isNew && check.answer?.exists === true && (
          <p className="fault">A job with this name already exists. Choose another name.</p>
        )}
        {isNew && name !== undefined && document['name'] !== '' && (
          <p>Changing the name creates a new job and leaves {name} unchanged.</p>
        )}
      </PageHeader>
      {stored !== undefined && (
        <Conflict
          versions={{ base: base.document, mine: document, theirs: stored.document }}
          isGone={stored.index === null}
          onBack={() => setStored(undefined)}
          onSave={(merged) => {
            job.begin(stored, merged);
            save(stored, merged);
          }}
        />
      )}
      <div className="cols even">
        <FormContext value={{ document, faults, timing, implied, change: edit(job.change) }}>
          <JobForm
            isNew={name === undefined}
            isDisabled={draft.type === 'broken' || isReadOnly}
            onExecutor={edit(job.chooseExecutor)}
          />
        </FormContext>
        <JsonCard
          text={job.text}
          isReadOnly={isReadOnly}
          onText={edit(job.writeText)}
          problem={draft.type === 'broken' ? draft.why : undefined}
          faults={faults.filter(({ field }) => !isShown(document, field, name === undefined))}
          warnings={check.answer?.warnings ?? []}
        />
      </div>
    </form>
  );
}

/** Also reopens the section of the field, in case the user has closed it. */
function focusFirstError(form: HTMLFormElement | null): void {
  const field = form?.querySelector('.field:has(.fault)');
  field?.closest('details')?.setAttribute('open', '');
  field?.querySelector<HTMLElement>('input, textarea, button')?.focus();
}

function isEmpty(value: unknown): boolean {
  return value === undefined || value === null || value === '';
}

interface CheckResult {
  readonly answer: Check | undefined;
  readonly refusal: ApiError | undefined;
}

/** Pass null to disable the query. */
function useCheck(document: Document | null): CheckResult {
  const settled = useDebounced(document === null ? null : JSON.stringify(document));
  const { data = NOTHING } = useQuery({
    queryKey: ['check', settled],
    enabled: settled !== null,
    placeholderData: keepPreviousData,
    queryFn: ({ signal }) => checkJob(settled ?? '', signal),
  });
  return document === null ? NOTHING : data;
}

const NOTHING: CheckResult = { answer: undefined, refusal: undefined };

/** Returns a validation error as data, so that it stays visible until the next response arrives. */
async function checkJob(body: string, signal: AbortSignal): Promise<CheckResult> {
  try {
    const reply = await fetchJson<Check>('/v1/check', { method: 'POST', body, signal });
    return { answer: reply.body, refusal: undefined };
  } catch (error) {
    if (error instanceof ApiError && error.status < 500) return { answer: undefined, refusal: error };
    throw error;
  }
}

const SCHEDULE_FIELDS = [
  ...['schedule', 'timezone', 'starts_at', 'expires_at', 'parent_job', 'after', 'after_any'],
  ...['calendars', 'on_closed', 'clock_change', 'jitter', 'max_runs', 'blackout'],
];

/**
 * Returns the next scheduled times, even if unrelated fields are invalid. `name` identifies an existing job, whose
 * intervals count from its creation.
 */
function useTiming(document: Document, check: CheckResult, name: string | undefined): Check | undefined {
  const hasSchedule = SCHEDULE_FIELDS.some((field) => document[field]);
  const own = Object.fromEntries(SCHEDULE_FIELDS.map((field) => [field, document[field]]));
  const minimalJob = { ...own, defaults: document['defaults'], name: name ?? 'new', command: 'true', targets: 1 };
  const other = useCheck(check.refusal !== undefined && hasSchedule ? minimalJob : null);
  return check.answer ?? other.answer;
}

interface JsonCardProps {
  readonly text: string;
  readonly isReadOnly: boolean;
  readonly onText: (text: string) => void;
  readonly problem: string | undefined;
  readonly faults: readonly FieldError[];
  readonly warnings: readonly string[];
}

/** The JSON editor, with the errors and warnings that the form does not show. */
function JsonCard({ text, isReadOnly, onText, problem, faults, warnings }: JsonCardProps) {
  return (
    <section className="card json">
      <div className="row">
        <h2>JSON</h2>
        <small>the full definition, in API format</small>
      </div>
      <textarea
        aria-label="The job as JSON"
        spellCheck={false}
        readOnly={isReadOnly}
        value={text}
        rows={Math.max(16, text.split('\n').length + 1)}
        onChange={({ target }) => onText(target.value)}
      />
      <div role="status">
        {problem !== undefined && <p className="fault">{problem}</p>}
        {faults.map((fault) => (
          <FieldErrorText key={fault.field + fault.message} fault={fault} name={fault.field} />
        ))}
        {warnings.map((warning) => (
          <p key={warning} className="warning">
            {warning}
          </p>
        ))}
      </div>
      <details>
        <summary>Field reference</summary>
        <dl>
          {DOCUMENT_FIELDS.map((field) => (
            <div key={field.json}>
              <dt>
                <code>{field.json}</code>
              </dt>
              <dd>{descriptionOf(field)}</dd>
            </div>
          ))}
        </dl>
      </details>
    </section>
  );
}

interface Saving {
  readonly document: Document;
  readonly base: BaseVersion;
}

/** Resolves to the saved job or, on a conflict, to the stored version, whose index is null if the job was deleted. */
function useSaveJob() {
  return useMutation({
    mutationFn: async ({ document, base }: Saving) => {
      const headers = conditionOf(document, base);
      try {
        return {
          type: 'saved',
          ...(await fetchJson<Job>('/v1/jobs', { method: 'POST', body: writeDraft(document), headers })),
        } as const;
      } catch (error) {
        if (!(error instanceof ApiError) || error.status !== 412) throw error;
        if (isNewJob(document, base)) throw nameTakenError(String(document['name']));
        return { type: 'changed', stored: await readJob(String(document['name'])) } as const;
      }
    },
    onSettled: () => void client.invalidateQueries(),
  });
}

function nameTakenError(name: string): ApiError {
  const message = `A job named ${name} already exists`;
  return new ApiError(412, message, { errors: [{ field: 'name', value: name, message, allowed: 'an unused name' }] });
}

/** Changing the name creates a new job. */
function isNewJob(document: Document, { document: before, index }: BaseVersion): boolean {
  return index === null || document['name'] !== before['name'];
}

function conditionOf(document: Document, base: BaseVersion): Readonly<Record<string, string>> {
  return isNewJob(document, base) ? { 'If-None-Match': '*' } : { 'If-Match': `"${base.index}"` };
}

/** Preserves the exact text of numbers. */
async function readJob(name: string, signal?: AbortSignal): Promise<BaseVersion> {
  try {
    const response = await fetchResponse(`/v1/jobs/${encodeSegment(name)}`, signal === undefined ? {} : { signal });
    const job = parseExactly(await response.text()) as Document;
    const { body: settings } = await fetchJson<Settings>('/v1/settings');
    return { document: editableDefinition(job, settings), index: Number(job['modified_index']) };
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return { document: {}, index: null };
    throw error;
  }
}
