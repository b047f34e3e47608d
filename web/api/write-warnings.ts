/** The server's warnings about writes. The HTTP client records them, so that no form can drop one. */

import { useSyncExternalStore } from 'react';
import type { WarningFields } from '../../src/jobs/warning.ts';

interface WriteWarning {
  /** The request's path, without its query. */
  readonly route: string;
  /** A prefix with the name of what was written, or ''. */
  readonly subject: string;
  readonly parts: readonly WarningFields[];
}

/** Beyond this, the oldest warning is dropped. */
const WARNINGS_MAX = 100;
let warnings: readonly WriteWarning[] = [];
const listeners = new Set<() => void>();

/** Replaces the warning about the previous write to this route, so that a correction clears it. */
export function recordWarning(path: string, given: readonly WarningFields[]): void {
  const [route = ''] = path.split('?');
  const name = /^\/v1\/(?:jobs|queues|limits|secrets|tokens|calendars)\/([^/]+)/.exec(route)?.[1];
  const subject = name === undefined ? '' : `${decodeURIComponent(name)}: `;
  const others = warnings.filter((earlier) => earlier.route !== route);
  // Two writes to one job, such as saving and running it, may give the same warning.
  const shown = others.filter((earlier) => earlier.subject === subject).flatMap((earlier) => earlier.parts);
  const parts = given.filter((part) => !shown.some(({ message }) => message === part.message));
  publish(parts.length > 0 ? [{ route, subject, parts }, ...others].slice(0, WARNINGS_MAX) : others);
}

export function dismissWarnings(): void {
  publish([]);
}

export function useWriteWarnings(): readonly WriteWarning[] {
  return useSyncExternalStore(subscribe, () => warnings);
}

function publish(next: readonly WriteWarning[]): void {
  warnings = next;
  for (const listener of listeners) listener();
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}
