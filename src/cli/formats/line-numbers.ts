/** Finds the line number of a job or field for error messages, by parsing its file again. */
import type { Node } from 'yaml';

export interface JobPosition {
  readonly text: string;
  /** Number of lines in the file before `text`. */
  readonly linesBefore: number;
  /** Zero-based index of the YAML document. */
  readonly document: number;
  /** Index in the list; undefined if the document is a single job. */
  readonly item: number | undefined;
}

/** `field` is a path such as `tags.role`. For a missing field, returns the line of its closest ancestor. */
export async function lineNumberOf({ text, linesBefore, document, item }: JobPosition, field = ''): Promise<number> {
  const { isMap, isSeq, isScalar } = await import('yaml');
  const { roots, lines } = await parsed(text);
  const root = roots[document];
  let node: unknown = item === undefined ? root : isSeq(root) ? root.items[item] : undefined;
  let offset = (node as Node | undefined)?.range?.[0] ?? 0;
  for (let rest = field; rest !== '' && isMap(node); ) {
    const nameOf = (key: unknown) => String(isScalar(key) ? key.value : key).toLowerCase();
    const pair = node.items.find(({ key }) => {
      const [name, wanted] = [nameOf(key), rest.toLowerCase()];
      return wanted.startsWith(name) && /^(?:[.[]|$)/.test(wanted.slice(name.length));
    });
    // The file may use the top-level `command` shorthand for an executor option.
    if (pair === undefined && rest.startsWith('executor_config.')) {
      rest = rest.slice('executor_config.'.length);
      continue;
    }
    if (pair === undefined) break;
    offset = (pair.key as Node).range?.[0] ?? offset;
    rest = rest.slice(nameOf(pair.key).length + 1);
    node = pair.value;
  }
  return linesBefore + lines.linePos(offset).line;
}

/** One cache entry is enough, because errors are reported file by file. */
let last: { readonly text: string; readonly parsed: ReturnType<typeof parse> } | undefined;

function parsed(text: string): ReturnType<typeof parse> {
  if (last?.text !== text) last = { text, parsed: parse(text) };
  return last.parsed;
}

async function parse(text: string) {
  const { parseAllDocuments, LineCounter } = await import('yaml');
  const lines = new LineCounter();
  const documents = parseAllDocuments(text.replaceAll(/\r\n?/g, '\n'), { lineCounter: lines, prettyErrors: false });
  return { lines, roots: [...documents].map(({ contents }) => contents) };
}
