/** `carillon backfill`: lists, shows, cancels and resumes the backfills that run on the server. */
import type { Command } from 'commander';
import type { Backfill, BackfillTimeJson } from '../../../api/backfills/schemas.ts';
import { describeProgress } from '../../../jobs/runs/backfill.ts';
import { JOB_FAILED } from '../../exit-codes.ts';
import { formatTime, table } from '../common/output.ts';
import {
  answerOf,
  type ClientFlags,
  clientGroup,
  definedFields,
  noteMore,
  requestAction,
  type Session,
  sessionAction,
} from '../common/session.ts';
import { withRetries } from '../run/wait.ts';
import { followBackfill, printTime } from './follow-backfill.ts';

interface ListFlags extends ClientFlags {
  readonly active?: boolean;
  readonly limit?: string;
}

export function backfillCommands(): Command {
  const group = clientGroup('backfill', 'list, watch, cancel and resume backfills; carillon job backfill starts one');
  const list = group
    .command('list')
    .description('list backfills, newest first')
    .argument('[job]', 'job name (default: all jobs)')
    .option('--active', 'omit finished backfills')
    .option('--limit <n>', 'maximum number of backfills (default: 100)');
  const withId = (name: string, description: string): Command =>
    group.command(name).description(description).argument('<id>', 'backfill ID');
  sessionAction(list, listBackfills);
  sessionAction(withId('show', 'show the progress of a backfill and the result of each time'), showBackfill);
  sessionAction(
    withId(
      'wait',
      'print results until a backfill finishes, and exit with status 1 unless it succeeded; Ctrl-C leaves it running',
    ),
    waitForBackfill,
  );
  requestAction(
    withId('cancel', 'cancel the times that have not started; active runs continue'),
    (_flags, id = '') => ({ operation: 'backfill-cancel', id }),
    (reply) => `${summaryOf(answerOf(reply))}\n`,
  );
  requestAction(
    withId('resume', 'continue a cancelled backfill with the times that have not started'),
    (_flags, id = '') => ({ operation: 'backfill-resume', id }),
    (reply) => `${summaryOf(answerOf(reply))}\n`,
  );
  return group;
}

async function listBackfills(session: Session, { active, limit }: ListFlags, job?: string): Promise<number> {
  const query = definedFields({ job, limit, active: active?.toString() });
  const { items: backfills, next } = answerOf(await session.ask({ operation: 'backfills', query }));
  const rows = backfills.map(({ id, job: name, state, first, last, zone, counts, incomplete, skipped }) => [
    id,
    name,
    ...[first, last].map((time) => formatTime(Date.parse(time), zone)),
    state,
    describeProgress(counts, incomplete, skipped),
  ]);
  if (session.isJson) for (const backfill of backfills) session.print(`${JSON.stringify(backfill)}\n`);
  else session.print(table(['ID', 'JOB', 'FIRST', 'LAST', 'STATE', 'TIMES'], rows, 'no backfills'));
  if (next !== null) noteMore(session, 'there are older backfills; --limit shows more', limit);
  return 0;
}

async function showBackfill(session: Session, _flags: ClientFlags, id = ''): Promise<number> {
  const results: BackfillTimeJson[] = [];
  const last = await followBackfill(session, id, false, (page) => void results.push(...page.results));
  session.print(`${session.isJson ? JSON.stringify({ ...last, results }) : summaryOf(last)}\n`);
  if (!session.isJson) for (const time of [...results, ...last.active]) printTime(session, time, last.zone);
  return 0;
}

async function waitForBackfill(session: Session, _flags: ClientFlags, id = ''): Promise<number> {
  let state = 'running';
  await followBackfill(withRetries(session), id, true, (page) => {
    for (const result of page.results) printTime(session, result, page.zone);
    if (page.state !== state) session.note(summaryOf(page));
    state = page.state;
  });
  return state === 'succeeded' ? 0 : JOB_FAILED;
}

function summaryOf({ id, job, state, counts, incomplete, skipped, problem }: Backfill): string {
  return `backfill ${id} of job ${job}: ${state} (${describeProgress(counts, incomplete, skipped)})${problem ? `: ${problem.detail}` : ''}`;
}
