/** The manual's full-text search. The build creates the index, and the browser queries it. */
import MiniSearch, { type Options, type SearchResult } from 'minisearch';
import { stemmer } from 'stemmer';
import { SYNONYMS } from './synonyms.ts';

export interface Entry {
  /** The section's address, relative to the manual's root. */
  readonly id: string;
  readonly page: string;
  readonly title: string;
  readonly text: string;
  /** The texts of the links to it. */
  readonly labels?: string;
}

export interface Hit extends Pick<Entry, 'id' | 'page' | 'title'> {
  readonly excerpt: readonly { readonly text: string; readonly isMatch: boolean }[];
}

export type Search = (query: string) => readonly Hit[];

const TITLE_WEIGHT = 5;
const PHRASE_WEIGHT = 3;
const HITS_MAX = 20;
const EXCERPT_WORDS = 28;
const WORD = /([\p{L}\p{N}_]+)/gu;
const STOP_WORDS: ReadonlySet<string> = new Set(
  'a an and are as at be by can do does for from how i if in is it its me my of on or s should that the this to was we what when where which with you your'.split(
    ' ',
  ),
);
/** An amount in a question, as in "delay a run by ten minutes", is only an example. A schedule is not. */
const AMOUNT = /\b(?<!every )(?:\d+|two|three|four|five|six|ten|twenty|thirty) (?:second|minute|hour|day|week)s\b/gi;

/** Guides rank above the reference, and that above pages for contributors. */
const WEIGHTS: readonly (readonly [RegExp, number])[] = [
  [/^(internals|project|architecture|reference\/answers)/, 0.4],
  [/^(reference|clients)\//, 0.75],
];

const OPTIONS: Options = {
  fields: ['words'],
  storeFields: ['title', 'page', 'text'],
  tokenize: wordsOf,
  processTerm: termsOf,
};

export function createIndex(entries: readonly Entry[]): string {
  const index = new MiniSearch(OPTIONS);
  // With a field of their own, titles would make words such as "job" look rare.
  for (const { id, page, title, text, labels = '' } of entries)
    index.add({ id, page, title, text, words: `${`${title} `.repeat(TITLE_WEIGHT)} ${page} ${labels} ${text}` });
  return JSON.stringify(index);
}

export function loadIndex(json: string): Search {
  const index = MiniSearch.loadJSON(json, OPTIONS);
  const processTerm = (term: string): string => term;
  return (query) => {
    const typed = wordsOf(query.replace(AMOUNT, '').trim() || query).flatMap(termsOf);
    const phrase = typed.length > 1 ? new RegExp(`\\b${wordsOf(query).join('[ -]')}`, 'i') : undefined;
    const synonyms = Object.entries(SYNONYMS).flatMap(([ours, theirs]) =>
      wordsOf(theirs).some((word) => typed.includes(stemmer(word))) ? termsOf(ours) : [],
    );
    return index
      .search([...new Set([...typed, ...synonyms])].join(' '), {
        processTerm,
        bm25: { k: 4, b: 0.4, d: 0 },
        boostDocument: (id: string) => WEIGHTS.find(([pages]) => pages.test(id))?.[1] ?? 1,
        // The last word may be unfinished, and a word that occurs nowhere may be a typo.
        prefix: (term) => term === typed.at(-1) && term.length > 2,
        fuzzy: (term) => term.length > 3 && index.search(term, { processTerm }).length === 0 && 0.25,
      })
      .map((result): SearchResult => ({ ...result, score: relevanceOf(result, phrase) }))
      .sort((left, right) => right.score - left.score)
      .slice(0, HITS_MAX)
      .map(({ id, page, title, text, terms }) => ({ id, page, title, excerpt: excerptOf(text, terms) }));
  };
}

/** A section with the exact phrase ranks higher, since each word of a term such as "point in time" is common. */
function relevanceOf({ score, queryTerms, title, text }: SearchResult, phrase: RegExp | undefined): number {
  // MiniSearch multiplies by the number of matching terms, which favours long texts with a question's filler words.
  return (score / queryTerms.length) * (phrase?.test(`${title} ${text}`) ? PHRASE_WEIGHT : 1);
}

function wordsOf(text: string): string[] {
  return text.replace(/n['’]t\b/g, ' not').match(WORD) ?? [];
}

/** A name such as `keep_runs` is found as a whole, and by its parts. */
function termsOf(word: string): string[] {
  const name = word.toLowerCase();
  const parts = name.split('_');
  const stems = parts.filter((part) => part !== '' && !STOP_WORDS.has(part)).map(stemmer);
  return parts.length > 1 ? [...stems, name] : stems;
}

/** The first passage with the most different terms. */
function excerptOf(text: string, terms: readonly string[]): Hit['excerpt'] {
  const matchesIn = (passage: string): readonly string[] =>
    wordsOf(passage)
      .flatMap(termsOf)
      .filter((term) => terms.includes(term));
  const words = text.trim().split(' ');
  const matches = words.map(matchesIn);
  const counts = words.map((_, first) => new Set(matches.slice(first, first + EXCERPT_WORDS / 2).flat()).size);
  const start = counts.indexOf(Math.max(...counts));
  const end = start + EXCERPT_WORDS;
  return `${start > 0 ? '… ' : ''}${words.slice(start, end).join(' ')}${end < words.length ? ' …' : ''}`
    .split(WORD)
    .map((part) => ({ text: part, isMatch: matchesIn(part).length > 0 }));
}
