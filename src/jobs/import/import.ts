/**
 * Converts jobs from other schedulers (cron, Dkron, Kubernetes) to documents for `job put` and `apply`. Each importer
 * returns the jobs, plus notes on what could not be converted exactly. This folder does no I/O: the `carillon import`
 * command reads the sources and writes the files. `docs/reference/imports.md` lists each source's behaviours.
 */
import { DOCUMENT_FIELDS } from '../job-fields.ts';
import { withPreviousMeaning } from '../kept-values.ts';
import type { JsonMap } from '../values/field-types.ts';

/** A difference between the source and the imported job, or a manual step for the user. */
export interface Note {
  /** The line number or job name in the source; '' for the source as a whole. */
  readonly place: number | string;
  readonly job?: string;
  readonly text: string;
  readonly isLeftOut?: true;
}

export interface ImportedJob {
  readonly place: number | string;
  readonly document: JobFields;
  readonly comment: string;
  /** Notes about this job. They are printed, and also written to its file as comments. */
  readonly notes: readonly string[];
}

/** A job document. Undefined fields are not written. */
export type JobFields = Readonly<Record<string, unknown>> & { readonly name: string };

export interface Imported {
  readonly jobs: readonly ImportedJob[];
  /** Notes about the source as a whole and about skipped jobs. */
  readonly notes: readonly Note[];
  readonly crontab?: string | undefined;
}

/** Orders the fields as in the manual and drops empty ones. */
export function documentOf(fields: JobFields): JobFields {
  return withoutEmpty(Object.fromEntries(DOCUMENT_FIELDS.map(({ json }) => [json, fields[json]]))) as JobFields;
}

/** For a job from cron or Dkron, which must run the same commands on the same nodes as it did there. */
export function faithfulDocumentOf(fields: JobFields): JobFields {
  return documentOf(withPreviousMeaning(documentOf(fields) as JsonMap, false) as JobFields);
}

export function withoutEmpty(fields: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  return Object.fromEntries(
    Object.entries(fields).filter(([, value]) => value !== undefined && value !== null && value !== ''),
  );
}
