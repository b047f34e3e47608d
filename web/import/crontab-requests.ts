/** Converts a crontab with the importer of `carillon import crontab`, has the server check the jobs, and creates them. */
import type { PlannedJob } from '../../src/api/job-schemas.ts';
import { messageOf } from '../../src/base/errors.ts';
import { type CrontabOptions, importCrontab } from '../../src/jobs/import/crontab.ts';
import type { ImportedJob, Note } from '../../src/jobs/import/import.ts';
import { encodeSegment, fetchJson, query } from '../api/client.ts';
import { recordWarning } from '../api/write-warnings.ts';
import type { JobAction } from '../jobs/actions.ts';

export interface CrontabInput extends CrontabOptions {
  readonly text: string;
  readonly labels: Readonly<Record<string, string>> | undefined;
}

export interface PreviewedJob extends ImportedJob {
  readonly plan: PlannedJob | undefined;
  /** Why the job cannot be created. */
  readonly refusal: string | undefined;
}

export interface CrontabPreview {
  readonly jobs: readonly PreviewedJob[];
  readonly notes: readonly Note[];
}

export async function previewCrontab(input: CrontabInput): Promise<CrontabPreview> {
  const { text, labels, ...options } = input;
  const imported = importCrontab(text, { ...options, where: FIELDS });
  const jobs = imported.jobs.map((job) => {
    const document = { ...job.document, ...(labels && { metadata: labels }) };
    return { ...job, document };
  });
  const body = jobs.map(({ document }) => document);
  const plans = jobs.length === 0 ? [] : (await fetchJson<PlannedJob[]>('/v1/plan', { method: 'POST', body })).body;
  return {
    jobs: jobs.map((job, index) => ({ ...job, plan: plans[index], refusal: refusalOf(plans[index]) })),
    notes: imported.notes,
  };
}

function refusalOf(plan: PlannedJob | undefined): string | undefined {
  if (plan?.outcome === 'created') return undefined;
  if (plan?.outcome === 'unchanged') return 'this job has already been imported';
  if (plan?.outcome === 'changed') return 'a job with this name exists; to keep both, set a name prefix';
  return plan?.problem?.detail ?? 'the server did not check it';
}

const FIELDS = { user: 'in the field “User”', home: 'in the field “Home directory”', tags: 'in the field “Node tags”' };

/** Never replaces a job. A job that is to be paused stays disabled until then, so that it cannot start in between. */
export function createImported(jobs: readonly ImportedJob[], shouldPause: boolean): JobAction {
  return async (name) => {
    const path = `/v1/jobs/${encodeSegment(name)}`;
    const document = jobs.find((job) => job.document.name === name)?.document;
    const body = shouldPause ? { ...document, disabled: true } : document;
    await fetchJson(path, { method: 'PUT', body, headers: { 'If-None-Match': '*' } });
    // The preview shows the same warnings next to the job.
    recordWarning(path, []);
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
