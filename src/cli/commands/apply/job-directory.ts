/** Loads jobs, calendars and limits from files and directories, collecting all errors and warnings. */
import { readdirSync, realpathSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { unknownFields, unknownFieldsError } from '../../../api/jobs/unknown-fields.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { type FilePosition, locationOf, parseJobTexts } from '../../formats/parse-jobs.ts';
import { InputMeter, requireJobCount } from '../common/input-limits.ts';
import { readText } from '../common/read-input.ts';
import type { Document } from '../common/session.ts';
import { readDocument } from '../job/put-documents.ts';
import { isResource, type LoadedResource, readResource } from './resource-files.ts';

export interface LoadedJob extends FilePosition {
  readonly document: Document;
}

export interface LoadedJobs {
  readonly jobs: readonly LoadedJob[];
  readonly resources: readonly LoadedResource[];
  /** Whether any file had content. An explicit `[]` counts as content, because it is deliberate. */
  readonly hasLists: boolean;
  /** Error messages, each prefixed with its file. */
  readonly faults: readonly string[];
  /** Files skipped because of their extension. */
  readonly ignored: readonly string[];
  /** Warnings about values that may not have been parsed as intended. */
  readonly warnings: readonly string[];
}

/** Checking stops after this many errors, so that a large file of something else fails quickly. */
const FAULTS_MAX = 10_000;

/** `paths` may contain directories, files, and `-` for stdin. */
export async function loadJobs(paths: readonly string[]): Promise<LoadedJobs> {
  const faults: string[] = [];
  const ignored: string[] = [];
  const warnings: string[] = [];
  const defined = new Map<string, LoadedJob | LoadedResource>();
  let hasLists = false;
  for (const [file, text] of readFiles(filesIn(paths, { ignored, faults }), faults)) {
    const inFile = await definitionsIn(file, text, { faults, warnings });
    hasLists ||= inFile !== undefined;
    for (const found of inFile ?? []) {
      if (faults.length >= FAULTS_MAX) break;
      const subject = 'kind' in found ? `${found.kind} ${found.definition.name}` : `job ${found.document['name']}`;
      const other = defined.get(subject);
      if (other === undefined) defined.set(subject, found);
      else faults.push(`${await locationOf(found)}: ${subject} is already defined in ${await locationOf(other)}`);
    }
    requireJobCount(defined.size, file);
  }
  if (faults.length >= FAULTS_MAX) faults.push('there are too many errors, so the remaining input was not checked');
  const jobs = [...defined.values()].filter((found) => 'document' in found);
  const resources = [...defined.values()].filter((found) => 'kind' in found);
  const sources = new Set(resources.flatMap(({ source }) => (source === undefined ? [] : [resolve(source)])));
  return {
    jobs,
    resources,
    hasLists,
    faults,
    ignored: ignored.filter((path) => !sources.has(resolve(path))),
    warnings,
  };
}

const JOB_FILE = /\.(?:ya?ml|json)$/i;

type Collected<Kind extends string> = Record<Kind, string[]>;

/** Lists job files in name order. Follows symlinks and visits each file once. */
function filesIn(paths: readonly string[], { ignored, faults }: Collected<'ignored' | 'faults'>): readonly string[] {
  const files: string[] = [];
  const seen = new Set<string>();
  const visit = (path: string, isNamed: boolean): void => {
    const stats = statSync(path);
    const real = realpathSync(path);
    if (seen.has(real)) return;
    if (stats.isDirectory()) {
      seen.add(real);
      for (const name of readdirSync(path).sort()) {
        if (!name.startsWith('.')) attempt(join(path, name), false);
      }
    } else if (isNamed || (stats.isFile() && JOB_FILE.test(path))) {
      seen.add(real);
      files.push(path);
    } else ignored.push(path);
  };
  const attempt = (path: string, isNamed: boolean): void => {
    try {
      visit(path, isNamed);
    } catch (error) {
      const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT';
      faults.push(`${path}: ${isMissing ? 'there is no such file or directory' : messageOf(error)}`);
    }
  };
  for (const path of new Set(paths)) {
    if (path === '-') files.push(path);
    else attempt(path, true);
  }
  return files;
}

/** Reads all files before any is parsed, so that too much input is refused at once. */
function readFiles(files: readonly string[], faults: string[]): ReadonlyMap<string, string> {
  const meter = new InputMeter('jobs');
  const texts = new Map<string, string>();
  for (const file of files) {
    try {
      texts.set(file, readText(file, 'job file', meter));
    } catch (error) {
      if (!(error instanceof CodedError) || error.code === 'too-large') throw error;
      faults.push(error.message);
    }
  }
  return texts;
}

/** Returns undefined if the file is empty. */
async function definitionsIn(
  file: string,
  text: string,
  { faults, warnings }: Collected<'faults' | 'warnings'>,
): Promise<readonly (LoadedJob | LoadedResource)[] | undefined> {
  const definitions: (LoadedJob | LoadedResource)[] = [];
  try {
    const parsed = text.trim() === '' ? [] : await parseJobTexts(text, { file, what: file });
    if (parsed.length === 0) return undefined;
    for (const { value, place, warnings: own = [] } of parsed) {
      warnings.push(...own);
      const items: readonly unknown[] = Array.isArray(value) ? value : [value];
      for (const [at, item] of items.entries()) {
        if (faults.length >= FAULTS_MAX) return definitions;
        const own = { ...place, item: Array.isArray(value) ? at : undefined };
        const found = isResource(item)
          ? await readResource(item, { file, place: own }, { faults, warnings })
          : await readJob(item, { file, place: own }, faults);
        if (found !== undefined) definitions.push(found);
      }
    }
  } catch (error) {
    if (!(error instanceof CodedError) || error.code === 'too-large') throw error;
    faults.push(error.message);
  }
  return definitions;
}

/** Returns undefined, and records an error, if the job fails client-side validation. */
async function readJob(value: unknown, at: FilePosition, faults: string[]): Promise<LoadedJob | undefined> {
  const where = (field?: string) => locationOf(at, field);
  let document: Document;
  try {
    document = readDocument('a job', value);
  } catch (error) {
    faults.push(`${await where()}: ${error instanceof CodedError ? error.bareMessage : messageOf(error)}`);
    return undefined;
  }
  const { name } = document;
  const unknown = unknownFieldsError(document, typeof name === 'string' ? `job ${name}` : 'a job');
  if (document['carillon_plan'] !== undefined)
    faults.push(`${at.file} is a plan, not a job file: carillon apply --plan ${at.file}`);
  else if (unknown !== undefined) faults.push(`${await where(unknownFields(document)[0])}: ${unknown.message}`);
  else if (typeof name !== 'string' || name === '') faults.push(`${await where()}: the job has no name`);
  else return { ...at, document };
  return undefined;
}
