/** Builds the URL of a check at Healthchecks, which ends in a UUID or a slug. */
import { unescape as percentDecode } from 'node:querystring';
import { sha256Hex } from '../../base/hash.ts';
import type { Variables } from '../../jobs/options/templates.ts';

const SLUG_CHARACTERS_MAX = 100;
const HASH_CHARACTERS = 12;

/** Converts only a slug that comes from variables: a fixed one may be a compatible service's token. */
export function checkUrl(template: (variables: Variables) => URL, variables: Variables): URL {
  const url = template(variables);
  const others = Object.fromEntries(Object.entries(variables).map(([name, value]) => [name, `${value}_`]));
  // Healthchecks knows no slug that is followed by a slash alone, or by two.
  const segments = url.pathname.replace(/\/$/, '').split('/');
  const last = segments.pop() ?? '';
  const isFixed = last === template(others as Variables).pathname.split('/')[segments.length];
  url.pathname = [...segments, isFixed ? last : slugOf(percentDecode(last))].join('/');
  return url;
}

/** A valid slug stays as it is. Any other text gets a hash, so that different texts do not share a check. */
function slugOf(text: string): string {
  if (/^[a-z0-9_-]*$/.test(text) && text.length <= SLUG_CHARACTERS_MAX) return text;
  const readable = text
    .normalize('NFKD')
    .replace(/\p{Mark}/gu, '')
    .toLowerCase()
    .replace(/[^a-z0-9_]+/g, '-')
    .slice(0, SLUG_CHARACTERS_MAX - HASH_CHARACTERS - 1)
    .replace(/^-|-$/g, '');
  return [readable, sha256Hex(text).slice(0, HASH_CHARACTERS)].filter(Boolean).join('-');
}
