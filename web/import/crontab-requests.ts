/** Converts a crontab with the importer of `carillon import crontab`, has the server check the jobs, and creates them. */
import type { Check, PlannedJob } from '../../src/api/job-schemas.ts';
import { messageOf } from '../../src/base/errors.ts';
import { type CrontabOptions, importCrontab } from '../../src/jobs/import/crontab.ts';
import type { ImportedJob, Note } from '../../src/jobs/import/import.ts';
import { ApiError, encodeSegment, fetchJson, query } from '../api/client.ts';
import { recordWarning } from '../api/write-warnings.ts';
import type { JobAction } from '../jobs/actions.ts';

export interface CrontabInput extends CrontabOptions {
  readonly text: string;
  readonly labels: Readonly<Record<string, string>> | undefined;
  readonly corrections: Corrections;
}

/** Maps commands of the crontab to the suggested commands that the user has accepted for them. */
export type Corrections = ReadonlyMap<string, string>;

export interface PreviewedJob extends ImportedJob {
  /** The command before any correction. */
  readonly originalCommand: string;
  readonly plan: PlannedJob | undefined;
  /** Why the job cannot be created. */
  readonly refusal: string | undefined;
}

export interface CrontabPreview {
  readonly input: CrontabInput;
  readonly jobs: readonly PreviewedJob[];
  readonly notes: readonly Note[];
}

export async function previewCrontab(input: CrontabInput): Promise<CrontabPreview> {
  const { text, labels, corrections, ...options } = input;
  const imported = importCrontab(text, options);
  const jobs = imported.jobs.map((job) => {
    const originalCommand = String(job.document['command']);
    const command = corrections.get(originalCommand) ?? originalCommand;
    const document = { ...job.document, command, ...(labels && { metadata: labels }) };
    return { ...job, document, originalCommand, notes: job.notes.map(withFieldNames) };
  });
  const body = jobs.map(({ document }) => document);
  const plans = jobs.length === 0 ? [] : (await fetchJson<PlannedJob[]>('/v1/plan', { method: 'POST', body })).body;
  return {
    input,
    jobs: jobs.map((job, index) => ({ ...job, plan: plans[index], refusal: refusalOf(plans[index]) })),
    notes: imported.notes.map((note) => ({ ...note, text: withFieldNames(note.text) })),
  };
}

/** Previews the crontab again, with the suggested commands of these jobs or with their original ones. */
export async function previewCorrected(
  input: CrontabInput,
  jobs: readonly PreviewedJob[],
  isAccepted: boolean,
): Promise<CrontabPreview> {
  const corrections = new Map(input.corrections);
  for (const job of jobs) {
    if (isAccepted) corrections.set(job.originalCommand, await fetchSuggestedCommand(job));
    else corrections.delete(job.originalCommand);
  }
  return previewCrontab({ ...input, corrections });
}

/** A plan has the command only inside a warning, with its secrets masked. */
async function fetchSuggestedCommand({ document, place }: PreviewedJob): Promise<string> {
  const { body } = await fetchJson<Check>('/v1/check', { method: 'POST', body: document });
  const suggested = body.command_advice?.suggested;
  if (suggested === undefined) throw new ApiError(409, `the server no longer suggests a command for line ${place}`);
  return suggested;
}

function refusalOf(plan: PlannedJob | undefined): string | undefined {
  if (plan?.outcome === 'created') return undefined;
  if (plan?.outcome === 'unchanged') return 'this job has already been imported';
  if (plan?.outcome === 'changed') return 'a job with this name exists; to keep both, set a name prefix';
  return plan?.problem?.detail ?? 'the server did not check it';
}

/** The importer's advice refers to the CLI's flags. */
function withFieldNames(note: string): string {
  return note
    .replace(/with --user$/, 'in the field “User”')
    .replace(/with --home$/, 'in the field “Home directory”')
    .replace(/with --tag name=value$/, 'in the field “Node tags”');
}

/** Never replaces a job. A job that is to be paused stays disabled until then, so that it cannot start in between. */
export function createImported(jobs: readonly ImportedJob[], shouldPause: boolean): JobAction {
  return async (name) => {
    const path = `/v1/jobs/${encodeSegment(name)}`;
    const document = jobs.find((job) => job.document.name === name)?.document;
    const body = shouldPause ? { ...document, disabled: true } : document;
    await fetchJson(path, { method: 'PUT', body, headers: { 'If-None-Match': '*' } });
    // The preview shows the same warnings next to the job.
    recordWarning(path, null);
    if (!shouldPause) return 'was created';
    try {
      await fetchJson(`${path}/pause${query({ reason: 'imported from a crontab' })}`, { method: 'POST' });
      await fetchJson(`${path}/enable`, { method: 'POST' });
      return 'was created, and is paused';
    } catch (error) {
      return `was created, but may be disabled instead of paused: ${messageOf(error)}`;
    }
  };
}
