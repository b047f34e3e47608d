/** Reads applied entries for continuous backup. A failed read is reported as a gap, and never stops the server. */
import type { LogStore } from '../log/log-store.ts';
import { encodeBlock } from '../model/log-record.ts';
import type { ExportAnswer } from '../model/raft-protocol.ts';
import { type LogEntry, UNKNOWN_CHAIN } from '../model/types.ts';

const BYTES_MAX = 1024 * 1024;
/** Read together, so that catching up is faster than the log grows. Log writes queue behind them. */
const RECORDS_MAX = 32;

export function exportLog(
  log: LogStore,
  { after, appliedIndex }: { readonly after: number; readonly appliedIndex: number },
  done: (answer: ExportAnswer) => void,
): void {
  const gap = { type: 'not-exported', appliedIndex } as const;
  // A quorum of followers can commit an entry before it is durable here.
  const endIndex = Math.min(appliedIndex, log.lastIndex);
  if (after < log.base.index || after > appliedIndex) return done(gap);
  if (after > endIndex) return done({ type: 'export-pending' });
  const chainBefore = log.chain(after);
  if (chainBefore === UNKNOWN_CHAIN) return done(gap);
  const respond = (entries: readonly LogEntry[]): void => {
    const index = after + entries.length;
    const block = entries.length === 0 ? null : encodeBlock(log.encoder.cluster, chainBefore, entries);
    done({ type: 'exported', block, chainBefore, index, endIndex, appliedIndex });
  };
  const cached = after === endIndex ? [] : log.slice(after + 1, endIndex + 1, BYTES_MAX);
  if (cached !== undefined) return respond(cached);
  const starts = log.recordStarts(after + 1, RECORDS_MAX, BYTES_MAX).filter((start) => start <= endIndex);
  if (starts.length === 0) return done(gap);
  const records: (readonly LogEntry[])[] = [];
  let left = starts.length;
  for (const [at, start] of starts.entries())
    log.read(start, endIndex + 1, Number.POSITIVE_INFINITY, (_error, entries) => {
      records[at] = entries;
      if (--left > 0) return;
      if (records.some(({ length }) => length === 0)) done(gap);
      else respond(records.flat());
    });
}
