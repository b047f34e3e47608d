import { type Command, Option } from 'commander';
import type { Purge } from '../../../api/queues/purge-definitions.ts';
import { shellQuote } from '../../../jobs/options/split-words.ts';
import { describeBacklog, PURGED_KINDS, type PurgedKind } from '../../../jobs/runs/queue-purge.ts';
import { undoPurgeCommand } from '../../../jobs/runs/undo-purge.ts';
import { bulkAction, DRY_RUN } from '../common/bulk-action.ts';
import { confirm, isInteractive, readBacklog } from '../common/confirm.ts';
import { awaitPurge, purgeText, startPurge } from '../common/purge.ts';
import { answerOf, type ClientFlags, type Session, sessionAction } from '../common/session.ts';

interface PurgeFlags extends ClientFlags {
  readonly only?: PurgedKind;
  readonly type?: string;
  readonly deletePayloads?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly wait: boolean;
}

export function addPurge(queue: Command): void {
  const purge = queue
    .command('purge')
    .description("cancel all of a job's waiting, delayed and retrying runs; running attempts continue")
    .argument('<name>', 'job name')
    .addOption(new Option('--only <kind>', 'cancel only the runs of this kind').choices(PURGED_KINDS))
    .option('--type <type>', 'cancel only the runs of this type')
    .option(
      '--delete-payloads',
      'also delete their payloads and the large ones of earlier purges, to free disk space; the runs then cannot be repeated',
    )
    .option(...DRY_RUN)
    .option('--yes', 'do not ask for confirmation on a terminal')
    .option('--no-wait', 'return once the purge is accepted; the cluster finishes it')
    .addHelpText('after', '\nExamples:\n  carillon queue purge mail\n  carillon queue purge mail --only delayed --yes');
  sessionAction<PurgeFlags>(
    purge,
    async (session, { only = null, type, deletePayloads, dryRun, yes = false, wait }, name) => {
      if (dryRun)
        return bulkAction(session, 'cancel', {
          job: name,
          phase: only ?? PURGED_KINDS.join(),
          ...(type && { type }),
          dryRun,
        });
      if (!yes && isInteractive()) {
        const backlog = type === undefined ? await readBacklog(session, name) : undefined;
        const runs =
          backlog === undefined ? 'the backlog' : describeBacklog(backlog, only) || 'the backlog (now empty)';
        await confirm(
          `Cancel ${runs} of ${type === undefined ? '' : `type ${type} of `}job ${name}?`,
          'nothing was cancelled',
        );
      }
      const started = await startPurge(session, name, only, deletePayloads, type);
      const last = wait ? await awaitPurge(session, started) : started;
      session.print(session.isJson ? `${JSON.stringify(last)}\n` : purgeText(last));
      await noteUndo(session, last);
      return 0;
    },
  );
}

export async function noteUndo({ ask, isJson, note, where }: Session, purge: Purge): Promise<void> {
  if (isJson || purge.runs === 0) return;
  const command = undoPurgeCommand(purge.name, purge.started_at, purge.finished_at, purge.type);
  // A retry would omit the runs that are not yet recorded as cancelled.
  const when = purge.done ? '' : 'once it is done, and ';
  if (!purge.deletes_payloads)
    note(
      `to undo this ${when}before retention drops the cancelled runs (by default after an hour): ${command}${where}`,
    );
  // The purge has succeeded, even if this request fails.
  const reply = await ask({ operation: 'cluster' }).catch(() => undefined);
  const archive = reply && answerOf(reply).archive;
  if (archive === undefined) return;
  const asOf = new Date(Date.parse(purge.started_at) - 1).toISOString();
  note(
    `to undo ${purge.deletes_payloads ? 'this' : 'it later'}: carillon restore ${shellQuote(archive)} --job ${shellQuote(purge.name)} --as-of ${asOf}${where}`,
  );
}
