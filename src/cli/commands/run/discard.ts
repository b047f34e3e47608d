import type { Command } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { addBulkFlags, type BulkFlags, bulkAction, selectsRuns } from '../common/bulk-action.ts';
import { sessionAction } from '../common/session.ts';

export function addRunDiscard(run: Command): void {
  const discard = run
    .command('discard')
    .description('discard kept failures by filter, so that they are not retried; with --phase owed, any open failure')
    .addHelpText(
      'after',
      '\nExamples:\n  carillon run discard --header tenant=acme --dry-run\n  carillon run discard --job mail --all',
    );
  sessionAction<BulkFlags>(addBulkFlags(discard), async (session, flags) => {
    if (selectsRuns(flags)) return bulkAction(session, 'discard', flags);
    throw new CodedError('invalid', 'select failed runs with a filter such as --group or --since, or pass --all');
  });
}
