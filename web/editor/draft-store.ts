/** Keeps unsaved drafts in session storage, so that they survive navigation, reloads and signing in again. */

import { parseExactly } from '../format/exact-json.ts';
import type { Document } from '../format/job-document.ts';
import type { BaseVersion } from './definition.ts';

/** YAML or JSON as the user has typed it. */
export interface Source {
  readonly syntax: string;
  readonly text: string;
  readonly error?: string;
  readonly warnings?: readonly string[] | undefined;
}

export interface StoredDraft {
  /** The last document that could be parsed, as JSON. */
  readonly text: string;
  /** Kept until the next change in the form. */
  readonly source?: Source | undefined;
  readonly base: BaseVersion;
  /** Options entered for other executors, restored if the user switches back. */
  readonly aside: readonly (readonly [executor: string, fields: Document])[];
}

const PREFIX = 'carillon-draft ';
const DRAFTS_MAX = 20;

/** `page` is a key such as `edit nightly-report`. */
export function loadDraft(page: string): StoredDraft | undefined {
  const text = sessionStorage.getItem(PREFIX + page);
  return text === null ? undefined : (parseExactly(text) as StoredDraft);
}

export function storeDraft(page: string, draft: StoredDraft): void {
  const others = storedKeys().filter((key) => key !== PREFIX + page);
  for (const key of others.slice(DRAFTS_MAX - 1)) sessionStorage.removeItem(key);
  try {
    sessionStorage.setItem(PREFIX + page, JSON.stringify(draft));
  } catch {
    // Storage is full. The browser still warns before the user leaves the page.
  }
}

export function dropDraft(page: string): void {
  sessionStorage.removeItem(PREFIX + page);
}

export function dropDrafts(): void {
  for (const key of storedKeys()) sessionStorage.removeItem(key);
}

function storedKeys(): readonly string[] {
  return Object.keys(sessionStorage).filter((key) => key.startsWith(PREFIX));
}
