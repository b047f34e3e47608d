/** `carillon run show`: one run with its attempts, progress and result. */
import type { Command } from 'commander';
import type { Execution, WholeRun } from '../../../api/runs/schemas.ts';
import { parseExactly } from '../../../base/json/json-parts.ts';
import { parseReply } from '../../../client/client.ts';
import { progressText } from '../../../jobs/runs/progress.ts';
import { relativeTime, table } from '../common/output.ts';
import { cellText, sessionAction } from '../common/session.ts';
import { resultLine } from './finished-run.ts';

export function addRunShow(run: Command): void {
  const show = run
    .command('show')
    .description('show a run with its attempts, progress and result')
    .argument('<run>', 'run ID, as shown by carillon run list');
  sessionAction(show, async (session, _flags, id = '') => {
    const reply = await session.ask({ operation: 'run-get', id });
    session.print(
      session.isJson ? `${reply.text}\n` : runText(parseReply(reply, parseExactly) as unknown as WholeRun, Date.now()),
    );
    return 0;
  });
}

export function runText(run: WholeRun, nowMs: number): string {
  const { id, job, state, why = run.reason, executions } = run;
  const rows = executions.map((execution) => [
    execution.node_name,
    cellText(execution.attempt),
    relativeTime(execution.started_at, nowMs),
    stateOf(execution),
  ]);
  const results = executions.flatMap(({ result }) => (result === null ? [] : [resultLine(result)]));
  const attempts = rows.length === 0 ? '' : `\n${table(['NODE', 'ATTEMPT', 'BEGAN', 'STATE'], rows, '')}`;
  const updated = run.updated_by === undefined ? '' : `updated by ${run.updated_by}\n`;
  return `run ${id} of ${job}: ${state}${why === '' ? '' : `: ${why}`}\n${updated}${attempts}${results.join('')}`;
}

function stateOf({ outcome, reason, progress }: Execution): string {
  if (outcome !== null) return reason === '' ? outcome : `${outcome}: ${reason}`;
  return progress === undefined ? 'runs' : `runs, ${progressText(progress)}`;
}
