import type { Command } from 'commander';
import { type JsonOut, writeJson } from '../../../api/json.ts';
import type { SearchHit, SearchPage } from '../../../api/search/schemas.ts';
import { parseExactly } from '../../../base/json/json-parts.ts';
import { retrying } from '../../../client/retry.ts';
import { attributesOf } from '../../../jobs/runs/run-attributes.ts';
import { joinPages, omissionsText, progressText } from '../../../jobs/runs/search-progress.ts';
import { oneLine, relativeTime } from '../common/output.ts';
import { addSelectorFlags, type SelectorFlags, stateQuery } from '../common/selector-flags.ts';
import { answerOf, definedFields, type Session, sessionAction, wholeNumber } from '../common/session.ts';
import type { Ask } from '../common/typed-calls.ts';

interface SearchFlags extends SelectorFlags {
  readonly limit?: string;
  readonly cursor?: string;
}

const LIMIT = '20';
const PAGE_MAX = 500;
const PROGRESS_MS = 2_000;

export function addRunSearch(run: Command): void {
  const search = run
    .command('search')
    .description('find runs by text in their keys, headers, payload, error, result or stored output')
    .argument('<text...>', 'letter case and spaces around JSON punctuation are ignored')
    .option('--failed', 'only runs that were missed or failed on at least one node');
  addSelectorFlags(search, 'text')
    .option('--limit <n>', `stop after this many matches (default: ${LIMIT})`)
    .option('--cursor <cursor>', 'continue a search that stopped at its limit')
    .addHelpText(
      'after',
      `\nExamples:\n  carillon run search '"customer": 7' --job emails\n  carillon run search "connection refused" --since 12h`,
    );
  sessionAction<SearchFlags>(search, async (session, flags, ...words) => {
    const found = await searchPages(session, flags, words.join(' '));
    if (session.isJson) session.print(`${writeJson(found as JsonOut)}\n`);
    else {
      session.note(progressText(found));
      if (omissionsText(found) !== '') session.warn(omissionsText(found));
      if (found.next !== null) session.note(`there may be more: raise --limit, or add --cursor ${found.next}`);
    }
    return 0;
  });
}

/** Prints matches and progress as they arrive. */
async function searchPages(session: Session, flags: SearchFlags, text: string): Promise<SearchPage> {
  const { isJson, print, note } = session;
  const ask: Ask = retrying(session.ask, session.retryPolicy);
  const limit = wholeNumber('--limit', flags.limit ?? LIMIT);
  const filter = stateQuery({ ...flags, text });
  let found: SearchPage | undefined;
  for (let notedMs = 0; ;) {
    const left = Math.min(PAGE_MAX, limit - (found?.items.length ?? 0));
    const query = definedFields({ ...filter, limit: String(left), cursor: found?.next ?? flags.cursor });
    const page = answerOf(await ask({ operation: 'run-search', query }), parseExactly);
    found = joinPages(found, page);
    if (!isJson) print(page.items.map(hitText).join(''));
    if (found.next === null || found.items.length >= limit) return found;
    if (isJson || Date.now() - notedMs < PROGRESS_MS) continue;
    note(`searching: ${progressText(found)}`);
    notedMs = Date.now();
  }
}

function hitText({ run, field, attempt, excerpt: { before, match, after } }: SearchHit): string {
  const when = relativeTime(run.finished_at ?? run.created_at, Date.now());
  const where = `${field.replace('_', ' ')}${attempt === undefined ? '' : ` of attempt ${attempt}`}`;
  const cells = [run.id, run.job, ...Object.values(attributesOf(run) ?? {}), run.phase ?? run.state, when];
  return `${cells.join('  ')}\n  ${where}: ${oneLine(before + match + after)}\n`;
}
