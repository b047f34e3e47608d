/** A toast that briefly confirms an action, with an optional link. */
import { useSyncExternalStore } from 'react';

const SHOWN_MS = 6_000;

interface Notice {
  readonly text: string;
  readonly href?: string;
}

const NOTHING: Notice = { text: '' };
let notice = NOTHING;
let timer: ReturnType<typeof setTimeout> | undefined;
const listeners = new Set<() => void>();

export function say(text: string, href?: string): void {
  show(href === undefined ? { text } : { text, href });
  timer = setTimeout(show, SHOWN_MS, NOTHING);
}

function show(next: Notice): void {
  clearTimeout(timer);
  notice = next;
  for (const listener of listeners) listener();
}

export function useNotice(): Notice {
  return useSyncExternalStore(subscribe, () => notice);
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}
