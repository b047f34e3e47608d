/** A toast that briefly confirms an action, with an optional link. */
import { useSyncExternalStore } from 'react';

const SHOWN_MS = 6_000;

interface Toast {
  readonly text: string;
  readonly href?: string;
}

const NOTHING: Toast = { text: '' };
let current = NOTHING;
let timer: ReturnType<typeof setTimeout> | undefined;
const listeners = new Set<() => void>();

export function showToast(text: string, href?: string): void {
  show(href === undefined ? { text } : { text, href });
  timer = setTimeout(show, SHOWN_MS, NOTHING);
}

function show(next: Toast): void {
  clearTimeout(timer);
  current = next;
  for (const listener of listeners) listener();
}

export function useToast(): Toast {
  return useSyncExternalStore(subscribe, () => current);
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}
