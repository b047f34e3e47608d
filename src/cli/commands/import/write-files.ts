import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { Document } from 'yaml';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import type { Imported, ImportedJob, Note } from '../../../jobs/import/import.ts';
import { LABEL, type PreviousJob } from '../../../jobs/import/previous-jobs.ts';
import { CLIENT_FAILED } from '../../exit-codes.ts';
import { createReporter } from '../common/session.ts';
import { printOut } from '../common/terminal.ts';

export interface OutFlags {
  readonly out?: string;
  readonly overwrite?: boolean;
  readonly prune?: boolean;
  readonly json?: boolean;
}

/** Writes the jobs and returns the exit code. `gone` lists earlier imports whose crontab entries no longer exist. */
export function writeImported(
  source: string,
  { jobs, notes, crontab }: Imported,
  { gone, ...flags }: OutFlags & { readonly gone: readonly PreviousJob[] },
): number {
  const voice = createReporter(flags.json === true);
  const { out } = flags;
  if (out === undefined) printOut(textOf(jobs, flags));
  else writeFiles(out, jobs, flags);
  const all = [...notes, ...jobs.flatMap(notesOf)].sort((left, right) => Number(left.place) - Number(right.place));
  for (const note of all)
    voice.warn(`${locationText(source, note)}${note.isLeftOut === true ? 'left out: ' : ''}${note.text}`);
  for (const { file } of gone.filter((job) => flags.prune !== true || !removeFile(job)))
    voice.warn(`${file}: this job is no longer in the crontab, but its file was kept: --prune deletes its file`);
  if (flags.prune === true && gone.length > 0)
    voice.note(
      `deleted because their crontab entries were removed: ${pluralize(gone.length, 'file')}; to remove their jobs: carillon apply -f ${out} --prune --label '${LABEL}=${crontab}'`,
    );
  const leftOut = notes.filter((note) => note.isLeftOut === true).length;
  const next = jobs.length === 0 || out === undefined ? '' : `; carillon plan -f ${out} shows what they would change`;
  voice.note(`${jobs.length} ${jobs.length === 1 ? 'job' : 'jobs'} taken over, ${leftOut} left out${next}`);
  return leftOut === 0 ? 0 : CLIENT_FAILED;
}

function notesOf({ place, document, notes }: ImportedJob): readonly Note[] {
  return notes.map((text) => ({ place, job: document.name, text }));
}

/** Uses the `file:line:` format of compilers, which editors can follow. */
function locationText(source: string, { place, job }: Note): string {
  const name = typeof place === 'number' ? job : place;
  return `${typeof place === 'number' ? `${source}:${place}: ` : ''}${name ? `job ${name}: ` : ''}`;
}

function textOf(jobs: readonly ImportedJob[], { json }: OutFlags): string {
  if (json === true)
    return `${JSON.stringify(
      jobs.map(({ document }) => document),
      null,
      2,
    )}\n`;
  return jobs.map(yamlOf).join('---\n');
}

/** Writes nothing if any file exists with different content, because it may have been edited by hand. */
function writeFiles(out: string, jobs: readonly ImportedJob[], { json, overwrite }: OutFlags): void {
  try {
    mkdirSync(out, { recursive: true });
    const files = jobs.map((job) => ({
      path: join(out, `${job.document.name}.${json === true ? 'json' : 'yaml'}`),
      text: json === true ? `${JSON.stringify(job.document, null, 2)}\n` : yamlOf(job),
    }));
    const changed = files.filter(({ path, text }) => ![undefined, text].includes(contentOf(path)));
    if (changed.length > 0 && overwrite !== true) {
      const names = changed.map(({ path }) => path).join(', ');
      throw new CodedError(
        'conflict',
        `nothing was written because these files differ: ${names}; --overwrite replaces them`,
      );
    }
    for (const { path, text } of files) writeFileSync(path, text);
  } catch (cause) {
    if (cause instanceof CodedError) throw cause;
    throw new CodedError('invalid', `--out ${out}: ${messageOf(cause)}`, { cause });
  }
}

/** Deletes a job's file. Returns false and keeps it if it is not named after the job: it may hold other jobs too. */
function removeFile({ file, document }: PreviousJob): boolean {
  const isOwn = basename(file).replace(/\.(?:yaml|json)$/, '') === document['name'];
  if (isOwn) rmSync(file);
  return isOwn;
}

function contentOf(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

function yamlOf({ document, comment, notes }: ImportedJob): string {
  // YAML 1.1 parsers read an unquoted `no` as false.
  const text = new Document(document, { compat: 'yaml-1.1' }).toString({ lineWidth: 0 });
  const lines = [...comment.split('\n'), ...notes.map((note) => `Note: ${note}`)].filter((line) => line.trim() !== '');
  return lines.map((line) => `# ${line.replace(/\p{Cc}/gu, ' ')}\n`).join('') + text;
}
