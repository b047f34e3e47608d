/** State of the job editor: the text, the parsed document and the base version. */
import { useEffect, useMemo, useRef, useState } from 'react';
import { kindOf } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import { showToast } from '../components/toast.ts';
import { type Document, type Draft, readDraft, valueAt, withValue, writeDraft } from '../format/job-document.ts';
import { type BaseVersion, dropDraft, loadDraft, type StoredDraft, storeDraft } from './draft-store.ts';

export interface JobDraft {
  readonly text: string;
  readonly draft: Draft;
  readonly document: Document;
  readonly base: BaseVersion;
  readonly isChanged: boolean;
  /** Whether the draft was restored from session storage. */
  readonly isFromBefore: boolean;
  writeText(text: string): void;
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
  ...['pipefail', 'processes', 'background', 'memory', 'streams'],
];

export function executorOf(document: Document): string {
  return String(document['executor'] || 'shell');
}

export function useJobDraft(page: string, first: BaseVersion): JobDraft {
  const [restored] = useState(() => loadDraft(page));
  const [state, setState] = useState<State>(() => {
    const initial = restored ?? { text: writeDraft(first.document), base: first, aside: [] };
    const read = readDraft(initial.text);
    return { ...initial, document: read.type === 'document' ? read.document : initial.base.document };
  });
  const { text, base, aside, document } = state;
  const isChanged = text !== writeDraft(base.document);
  const isDropped = useRef(false);

  useEffect(() => {
    if (!isChanged) return dropDraft(page);
    if (!isDropped.current) storeDraft(page, { text, base, aside });
    // Closing the tab loses the draft.
    const warn = (event: BeforeUnloadEvent) => event.preventDefault();
    addEventListener('beforeunload', warn);
    return () => removeEventListener('beforeunload', warn);
  }, [page, text, base, aside, isChanged]);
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
      return { ...before, ...after, text: writeDraft(after.document) };
    });
  return {
    text,
    draft: useMemo(() => readDraft(text), [text]),
    document,
    base,
    isChanged,
    isFromBefore: restored !== undefined && isChanged,
    writeText(next) {
      const read = readDraft(next);
      setState((before) => ({
        ...before,
        text: next,
        ...(read.type === 'document' ? { document: read.document } : {}),
      }));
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

/** Whether the job uses the top-level `command` shorthand. */
export function usesShorthand(document: Document): boolean {
  return valueAt(document, 'command') !== undefined || !document['executor'];
}
