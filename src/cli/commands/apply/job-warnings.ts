/** Prints the server's warnings and errors about the jobs of a plan. */
import { CodedError } from '../../../base/errors.ts';
import { namesText } from '../common/output.ts';
import type { Session } from '../common/session.ts';

export interface WarnedJob {
  readonly name: string | null;
  readonly warnings?: readonly string[] | undefined;
}

/** Prints one line for each warning, with the jobs that have it. Omits the warnings that a job has in `printed`. */
export function warnAboutJobs({ warn }: Session, jobs: readonly WarnedJob[], printed: readonly WarnedJob[] = []): void {
  const printedByJob = new Map(printed.map(({ name, warnings }) => [name, warnings]));
  const namesByWarning = new Map<string, string[]>();
  for (const { name, warnings = [] } of jobs)
    for (const warning of warnings.filter((text) => !printedByJob.get(name)?.includes(text)))
      namesByWarning.getOrInsert(warning, []).push(`${name}`);
  for (const [warning, names] of namesByWarning) warn(`${jobsText(names)}: ${warning}`);
}

/** Prints errors that differ only in the job's name once. With `--json`, each job keeps its own error. */
export function failJobs({ fail, isJson }: Session, errors: readonly unknown[]): void {
  const namesByText = new Map<string, string[]>();
  for (const error of errors) {
    if (
      isJson ||
      !(error instanceof CodedError) ||
      error.subject?.kind !== 'job' ||
      error.bareMessage === error.message
    )
      fail(error);
    else namesByText.set(error.bareMessage, [...(namesByText.get(error.bareMessage) ?? []), error.subject.name]);
  }
  for (const [text, names] of namesByText) fail(new CodedError('invalid', `${jobsText(names)}: ${text}`));
}

function jobsText(names: readonly string[]): string {
  return names.length === 1 ? `job ${names[0]}` : `${names.length} jobs (${namesText(names)})`;
}
