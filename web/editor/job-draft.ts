/** State of the job editor: the text, the parsed document and the base version. */
import { useEffect, useRef, useState } from 'react';
import { kindOf } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import { showToast } from '../components/toast.ts';
import { type Document, readDraft, type Syntax, withValue, writeDraft } from '../format/job-document.ts';
import { type BaseVersion, executorOf } from './definition.ts';
import { dropDraft, loadDraft, type Source, type StoredDraft, storeDraft } from './draft-store.ts';

export interface JobDraft {
  readonly source: Source | undefined;
  readonly document: Document;
  readonly base: BaseVersion;
  readonly isChanged: boolean;
  /** Whether the draft was restored from session storage. */
  readonly isFromBefore: boolean;
  writeText(syntax: Syntax, text: string): void;
  change(path: string, value: unknown): void;
  chooseExecutor(executor: string): void;
  /** Restarts the edit from another base version. */
  begin(base: BaseVersion, document: Document): void;
  /** Removes the stored draft after a save or discard. */
  drop(): void;
}

interface State extends StoredDraft {
  readonly document: Document;
}

/** Fields that are swapped when the executor changes. */
const EXECUTOR_FIELDS = [
  ...['command', 'executor', 'executor_config', 'env'],
  ...['pipefail', 'errexit', 'processes', 'background', 'memory', 'streams'],
];

export function useJobDraft(page: string, first: BaseVersion): JobDraft {
  const [restored] = useState(() => loadDraft(page));
  const [state, setState] = useState<State>(() => {
    const initial = restored ?? { text: writeDraft(first.document), base: first, aside: [] };
    const read = readDraft(initial.text);
    if (read.type === 'document') return { ...initial, document: read.document };
    // The stored draft is damaged.
    return {
      ...initial,
      document: initial.base.document,
      source: { syntax: 'JSON', text: initial.text, error: read.why },
    };
  });
  const { text, source, base, aside, document } = state;
  const isChanged = text !== writeDraft(base.document) || source?.error !== undefined;
  const isDropped = useRef(false);

  useEffect(() => {
    if (!isChanged) return dropDraft(page);
    if (!isDropped.current) storeDraft(page, { text, source, base, aside });
    // Closing the tab loses the draft.
    const warn = (event: BeforeUnloadEvent) => event.preventDefault();
    addEventListener('beforeunload', warn);
    return () => removeEventListener('beforeunload', warn);
  }, [page, text, source, base, aside, isChanged]);
  useEffect(
    () => () => {
      if (loadDraft(page) !== undefined)
        showToast('Your unsaved changes are kept in this tab. Reopen the form to continue.');
    },
    [page],
  );

  const changeDocument = (next: (before: State) => Partial<State> & Pick<State, 'document'>) =>
    setState((before) => {
      const after = next(before);
      return { ...before, source: undefined, ...after, text: writeDraft(after.document) };
    });
  return {
    source,
    document,
    base,
    isChanged,
    isFromBefore: restored !== undefined && isChanged,
    writeText({ name: syntax, read }, typed) {
      const draft = read(typed);
      if (draft.type === 'document')
        changeDocument(() => ({ document: draft.document, source: { syntax, text: typed, warnings: draft.warnings } }));
      else setState((before) => ({ ...before, source: { syntax, text: typed, error: draft.why } }));
    },
    change: (path, value) => changeDocument((before) => ({ document: withValue(before.document, path, value) })),
    chooseExecutor: (executor) =>
      changeDocument((before) => {
        const fields = Object.entries(before.document);
        const left = Object.fromEntries(fields.filter(([field]) => EXECUTOR_FIELDS.includes(field)));
        const others = Object.fromEntries(fields.filter(([field]) => !EXECUTOR_FIELDS.includes(field)));
        const tried = new Map(before.aside).set(executorOf(before.document), left);
        return { document: { ...others, ...(tried.get(executor) ?? blankOf(executor)) }, aside: [...tried] };
      }),
    begin: (next, own) => changeDocument(() => ({ base: next, document: own, aside: [] })),
    drop() {
      isDropped.current = true;
      dropDraft(page);
    },
  };
}

/** Returns initial values for the executor's required options. */
function blankOf(executor: string): Document {
  if (executor === 'shell') return { command: '' };
  const required = Object.entries(kindOf(executor)?.options ?? {}).filter(([, { isNeeded }]) => isNeeded === true);
  const values = required.map(([name, { form }]) => [name, form?.known?.[0] ?? '']);
  return { executor, executor_config: Object.fromEntries(values) };
}
