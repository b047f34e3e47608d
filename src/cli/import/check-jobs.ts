/** Validates imported jobs as the server would, so that no file is written that the cluster would reject. */
import { readJobDocument } from '../../api/jobs/job-document.ts';
import { CodedError } from '../../base/errors.ts';
import { EXECUTORS } from '../../jobs/executor-kinds/executor-kinds.ts';
import type { Json } from '../../jobs/job.ts';
import type { JobCheckContext } from '../../jobs/job-check.ts';
import type { Zones } from '../../jobs/schedule/time/zone.ts';
import type { Imported, ImportedJob, JobFields, Note } from './import.ts';

/** Rejected jobs and warnings become notes. Warnings change over time, so they are not written to the files. */
export function checkJobs(
  { jobs, notes, ...source }: Imported,
  at: { readonly zones: Zones; readonly nowMs: number },
): Imported {
  const context: JobCheckContext = {
    ...at,
    defaultZone: 'UTC',
    // Unknown executors may be custom ones on the nodes.
    executors: [...new Set([...Object.keys(EXECUTORS), ...jobs.flatMap(({ document }) => executorOf(document))])],
    nodes: null,
    defaultTargets: 'all',
  };
  const good: ImportedJob[] = [];
  const found: Note[] = [];
  for (const job of jobs) {
    try {
      const { warnings } = readJobDocument(job.document as unknown as Json, context);
      good.push(job);
      for (const text of warnings) found.push({ place: job.place, job: job.document.name, text });
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      found.push({ place: job.place, text: error.message.replace(`job ${job.document.name}: `, ''), isLeftOut: true });
    }
  }
  return { ...source, jobs: good, notes: [...notes, ...found] };
}

function executorOf({ executor }: JobFields): readonly string[] {
  return typeof executor === 'string' && executor !== '' ? [executor] : [];
}
