/** A toast that briefly confirms an action, with an optional link. */
import { useSyncExternalStore } from 'react';

const SHOWN_MS = 6_000;

interface Toast {
  readonly text: string;
  /** Follows `text`. Only here are times converted to the selected zone. */
  readonly serverText?: string;
  readonly href?: string;
}

const NOTHING: Toast = { text: '' };
let current = NOTHING;
let timer: ReturnType<typeof setTimeout> | undefined;
const listeners = new Set<() => void>();

export function showToast(text: string, href?: string): void {
  showBriefly(href === undefined ? { text } : { text, href });
}

/** Shows a message that the server has composed, after the UI's own `lead`. */
export function showServerToast(serverText: string, lead = ''): void {
  showBriefly({ text: lead, serverText });
}

function showBriefly(toast: Toast): void {
  show(toast);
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
