/** Parses Kubernetes resources from YAML or JSON, including multi-document files and `kubectl get -o yaml` lists. */
import { isMap, isNode, isScalar, isSeq, LineCounter, type Node, parseAllDocuments } from 'yaml';
import { CodedError } from '../../base/errors.ts';
import { withKubectlValues } from '../../base/text/kubernetes-yaml.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';

export interface Manifest {
  readonly line: number;
  readonly comment: string;
  readonly fields: Fields;
}

/** On a syntax error, throws an `invalid` error that includes its position. */
export function readManifests(text: string, source: string): readonly Manifest[] {
  if (/^\s*(?:- )?(?:[\w.-]+:\s+)?\{\{/m.test(text))
    throw new CodedError('invalid', `${source} is a Helm template: render it first with helm template`);
  const lineCounter = new LineCounter();
  const respelled = withKubectlValues(text.replace(/\r\n?/g, '\n'));
  const documents = parseAllDocuments(respelled, { lineCounter, merge: true, logLevel: 'error' });
  if ('empty' in documents) return [];
  return documents.flatMap((document): readonly Manifest[] => {
    const [fault] = document.errors;
    if (fault !== undefined) {
      const message = fault.message.split('\n')[0]?.replace(/:$/, '');
      throw new CodedError('invalid', `${source} is not valid YAML: ${message}`);
    }
    if (isScalar(document.contents) && document.contents.value !== null)
      throw new CodedError(
        'invalid',
        `${source} holds no manifest, but plain text: kubectl get cronjobs -o yaml writes manifests`,
      );
    return resourcesIn(document.contents, document.commentBefore).map(({ node, comment }) => ({
      line: lineCounter.linePos(node.range?.[0] ?? 0).line,
      comment: (comment ?? '').replace(/^ /gm, '').trim(),
      fields: node.toJS(document) as Fields,
    }));
  });
}

interface Resource {
  readonly node: Node;
  readonly comment: string | null | undefined;
}

/** `above` is the document's leading comment, which belongs to its first resource. */
function resourcesIn(node: unknown, above?: string | null): readonly Resource[] {
  if (isSeq(node))
    return node.items.flatMap((item, place) => resourcesIn(item, place === 0 ? node.commentBefore : null));
  if (!isMap(node)) return [];
  const items = node.get('items');
  if (isSeq(items)) return resourcesIn(items);
  // Unless a blank line follows it, the parser attaches the comment to the first key.
  const key = node.items[0]?.key;
  return [{ node, comment: node.commentBefore ?? above ?? (isNode(key) ? key.commentBefore : null) }];
}

export type Fields = Readonly<Record<string, unknown>>;

/** Returns the object at a path, or an empty object if there is none. */
export function fieldsIn(fields: Fields, ...path: readonly string[]): Fields {
  let found: unknown = fields;
  for (const name of path) found = isJsonMap(found) && Object.hasOwn(found, name) ? found[name] : undefined;
  return isJsonMap(found) ? found : {};
}

export function numberIn(fields: Fields, name: string): number | undefined {
  const found = fields[name];
  if (typeof found === 'number') return found;
  return typeof found === 'string' && /^\d{1,15}$/.test(found) ? Number(found) : undefined;
}

export function listIn(fields: Fields, name: string): readonly Fields[] {
  const found = fields[name];
  return Array.isArray(found) ? found.filter(isJsonMap) : [];
}

/** Kubernetes reads a null as an empty string. */
export function wordsIn(fields: Fields, name: string): readonly string[] {
  const found = fields[name];
  return Array.isArray(found) ? found.map((word) => String(word ?? '')) : [];
}
