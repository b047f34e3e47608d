/** Follows the audit log for recent deletions and purges that have discarded active runs. It outlives the jobs, and a failover. */
import { rowsBefore } from '../../api/audit/list-audit.ts';
import type { DiskReader } from '../../api/state/disk-reader.ts';
import { readVersions } from '../../api/state/job-versions.ts';
import { byCallerSuffix } from '../../jobs/caller.ts';
import { fullJob } from '../../jobs/job.ts';
import { shellQuote } from '../../jobs/options/split-words.ts';
import { PURGED_KINDS } from '../../jobs/runs/queue-purge.ts';
import { undoPurgeCommand } from '../../jobs/runs/undo-purge.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { DISCARD_KEPT_MS, type Discard } from '../../messages/incidents/discard-notice.ts';
import { type Rules, recipientsOf } from '../../messages/routing.ts';
import { findStatus } from '../../scheduler/state/core/apply-context.ts';
import type { AuditRow } from '../../scheduler/state/model/audit-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../scheduler/state/model/rows.ts';
import { summarizeJob } from '../../scheduler/state/notifications/subscribers.ts';

interface Sources {
  readonly reader: DiskReader;
  readonly rules: Rules;
  readonly meta: MetaRow;
  /** Cluster time. */
  readonly nowMs: number;
  /** Where the continuous backup is, if there is one. */
  readonly archive: string | undefined;
}

export class DiscardLog {
  #rules: Rules | undefined;
  /** The number of the first unread audit row. */
  #next = 0;
  /** Oldest first, and no more than the audit log has. */
  #recent: readonly (Discard & { readonly recipients: readonly string[] })[] = [];

  /** By recipient, oldest first. */
  async read(sources: Sources): Promise<ReadonlyMap<string, readonly Discard[]>> {
    const { reader, rules, meta, nowMs } = sources;
    const byRecipient = new Map<string, Discard[]>();
    const [next, sinceMs] = [meta.audit?.change?.next ?? 0, nowMs - DISCARD_KEPT_MS];
    const from = rules === this.#rules && next >= this.#next ? this.#next : 0;
    const added = [];
    for await (const { number, row } of from === next ? [] : rowsBefore(reader, 'change', next)) {
      if (number < from || row.atMs < sinceMs) break;
      const runs = discardedRuns(row);
      if (runs === 0) continue;
      const action = `${row.operation === 'delete' ? 'deleted' : 'purged'}${byCallerSuffix(row.by)}`;
      const discard = { number, runs, action, atMs: row.atMs, job: row.about, undo: undoCommand(row, sources) };
      added.push({ ...discard, recipients: recipientsAt(row, sources) });
    }
    const kept = this.#recent.filter(({ number, atMs }) => number < from && atMs >= sinceMs);
    [this.#rules, this.#next, this.#recent] = [rules, next, kept.concat(added.reverse())];
    for (const discard of this.#recent)
      for (const to of discard.recipients) {
        if (!byRecipient.has(to)) byRecipient.set(to, []);
        byRecipient.get(to)?.push(discard);
      }
    return byRecipient;
  }
}

function discardedRuns({ operation, before, after }: AuditRow): number {
  if (operation === 'queue-purge') return Number(after?.['runs'] ?? 0);
  if (operation !== 'delete') return 0;
  return [...PURGED_KINDS, 'running'].reduce((sum, kind) => sum + Number(before?.[kind] ?? 0), 0);
}

/** The job's labels and `notify` of that time decide, because another job may have its name by now. */
function recipientsAt({ about, index }: AuditRow, { reader, rules }: Sources): readonly string[] {
  // Once that version is pruned, only the name remains.
  const job = readVersions(reader, about).find((version) => version.index <= index)?.job ?? fullJob({ name: about });
  return recipientsOf(rules, { happening: 'incident', job: summarizeJob({ job, zone: 'UTC' }) });
}

function undoCommand({ operation, about, index, atMs }: AuditRow, { reader, archive }: Sources): string | undefined {
  const restore = archive && `carillon restore ${shellQuote(archive)} --job ${shellQuote(about)}`;
  // A running application creates its queue again within seconds, so the command needs --merge.
  if (operation === 'delete') return restore && `${restore} --merge`;
  const uid = reader.get(keys.name(about))?.uid;
  const purge = uid === undefined ? undefined : findStatus(reader, uid)?.purge;
  if (purge?.index !== index || purge.evictsPayloads || purge.endedMs === undefined)
    return restore && `${restore} --as-of ${writeInstant(atMs - 1)}`;
  return undoPurgeCommand(about, writeInstant(atMs), writeInstant(purge.endedMs), purge.runType);
}
