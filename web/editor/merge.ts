/** Three-way comparison and merge of job versions, field by field. */
import { DOCUMENT_FIELDS } from '../../src/jobs/job-fields.ts';
import { type Document, definitionOf, isDocument, isSame, valueAt, withValue } from '../format/job-document.ts';

export interface Difference {
  /** Fields that must change together. */
  readonly paths: readonly string[];
  readonly mine: unknown;
  readonly theirs: unknown;
  /** Which side changed the field relative to the base version. */
  readonly changedBy: 'me' | 'them' | 'both';
}

interface Versions {
  readonly base: Document;
  readonly mine: Document;
  readonly theirs: Document;
}

/** Options are specific to their executor, so these fields are merged together if the executors differ. */
const EXECUTOR_FIELDS = ['command', 'executor', 'executor_config'];

export function differencesOf(versions: Versions): readonly Difference[] {
  const [base, mine, theirs] = [versions.base, versions.mine, versions.theirs].map(normalised) as [
    Document,
    Document,
    Document,
  ];
  const isOtherExecutor = mine['executor'] !== theirs['executor'];
  const fields = DOCUMENT_FIELDS.map(({ json }) => json).filter(
    (field) => !(isOtherExecutor && EXECUTOR_FIELDS.includes(field)),
  );
  const groups = [
    ...(isOtherExecutor ? [EXECUTOR_FIELDS] : []),
    ...fields.flatMap((field) => pathsOf(field, [mine, theirs])),
  ];
  return groups.flatMap((paths): readonly Difference[] => {
    const [before, own, other] = [base, mine, theirs].map((document) => pick(document, paths));
    if (isSame(own, other)) return [];
    const changedBy = isSame(before, own) ? 'them' : isSame(before, other) ? 'me' : 'both';
    return [{ paths, mine: own, theirs: other, changedBy }];
  });
}

/** Applies the selected local changes to the stored version. */
export function mergeOf({ mine, theirs }: Versions, wanted: readonly Difference[]): Document {
  const own = normalised(mine);
  return wanted
    .flatMap(({ paths }) => paths)
    .reduce((document, path) => withValue(document, path, valueAt(own, path)), normalised(theirs));
}

/** Normalises values as the server does, so that `90s` equals `1m30s`. */
function normalised(document: Document): Document {
  const names = new Map(Object.keys(document).map((name) => [name.toLowerCase(), name]));
  const entries = DOCUMENT_FIELDS.map(({ json, kind }) => {
    const value = document[names.get(json) ?? json] ?? null;
    const faults: never[] = [];
    const read = value === null ? undefined : kind.read(value as Parameters<typeof kind.read>[0], json, faults);
    return [json, read === undefined || faults.length > 0 ? value : kind.write(read)];
  });
  // It stays as written, because what an omitted part means depends on the schedule.
  const rule = document[names.get('clock_change') ?? 'clock_change'] ?? undefined;
  return withValue(definitionOf(Object.fromEntries(entries)), 'clock_change', rule);
}

/** Objects are compared key by key. */
function pathsOf(field: string, documents: readonly Document[]): readonly (readonly string[])[] {
  const objects = documents.map((document) => document[field]).filter((value) => value !== undefined);
  if (objects.length === 0 || !objects.every(isDocument)) return [[field]];
  return [...new Set(objects.flatMap(Object.keys))].map((key) => [`${field}.${key}`]);
}

function pick(document: Document, paths: readonly string[]): unknown {
  const [path = ''] = paths;
  if (paths.length === 1) return valueAt(document, path);
  return Object.fromEntries(paths.map((one) => [one, valueAt(document, one)]));
}
