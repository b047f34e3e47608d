/** `carillon run delete`: deletes finished runs with their data. */
import type { Command } from 'commander';
import type { DeletedRuns } from '../../../api/selection/actions/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { parseReply } from '../../../client/client.ts';
import { changeRuns } from '../../../client/scans.ts';
import {
  addBulkFlags,
  type BulkFlags,
  bulkAction,
  bulkQuery,
  describeLosses,
  hasBulkFlags,
  printPreview,
  selectsRuns,
} from '../common/bulk-action.ts';
import { confirm, isInteractive } from '../common/confirm.ts';
import { withProgress } from '../common/scan-progress.ts';
import { answerOf, forEachItem, type Session, sessionAction } from '../common/session.ts';

interface DeleteFlags extends BulkFlags {
  readonly yes?: boolean;
}

export function addRunDelete(run: Command): void {
  const remove = run
    .command('delete')
    .description('delete finished runs for good; their payloads, results, checkpoints and output are erased')
    .argument('[run...]', 'run IDs')
    .option('-y, --yes', 'do not ask for confirmation; required with a filter if there is no terminal');
  addBulkFlags(remove).addHelpText(
    'after',
    '\nExamples:\n  carillon run delete --header tenant=acme --dry-run\n  carillon run delete --job mail --until 30d --yes',
  );
  sessionAction<DeleteFlags>(remove, async (session, flags, ...ids) => {
    if (ids.length > 0 && !hasBulkFlags({ ...flags, dryRun: false }))
      return forEachItem(session, ids, (id) => deleteOne(session, id, flags));
    if (ids.length > 0 || !selectsRuns(flags))
      throw new CodedError('invalid', 'specify either run IDs, or a filter such as --header or --until, or --all');
    if (flags.dryRun || flags.yes) return bulkAction(session, 'delete', flags);
    return bulkAction(session, 'delete', { ...flags, ...(await confirmPreview(session, flags)) });
  });
}

async function deleteOne(session: Session, id: string, { dryRun }: DeleteFlags): Promise<void> {
  const result = answerOf(await session.ask({ operation: 'run-delete', id, query: dryRun ? { preview: 'true' } : {} }));
  if (dryRun) printPreview(session, 'delete', result);
  else session.print(`${session.isJson ? JSON.stringify(result) : `run ${id} deleted`}\n`);
}

/** Returns the filter that spares the runs which finish while the question is open. */
async function confirmPreview(session: Session, flags: DeleteFlags): Promise<Pick<DeleteFlags, 'until'>> {
  let until: string | undefined;
  const preview = await withProgress(session, (ask) =>
    changeRuns(
      async (call) => {
        const reply = await ask(call);
        until ??= (parseReply(reply) as DeletedRuns).until;
        return reply;
      },
      { operation: 'runs-delete', query: { ...bulkQuery(flags), preview: 'true' } },
    ),
  );
  const count = Object.values(preview.skipped).reduce((left, skipped) => left - skipped, preview.matched);
  const runs = `${pluralize(count, 'run')}${describeLosses(preview)}`;
  if (count > 0 && !isInteractive())
    throw new CodedError('invalid', `this would delete ${runs}: add --yes to delete them, or --dry-run for a sample`);
  if (count > 0) await confirm(`Delete ${runs}? This cannot be undone.`, 'nothing was deleted');
  return until === undefined ? {} : { until };
}
