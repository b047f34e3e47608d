/** `run list --format`: writes each page of a scan before it requests the next one. */
import { CodedError } from '../../../base/errors.ts';
import { keepHeapSmall } from '../../../base/process/system-v8.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { everyPage, isTooLarge } from '../../../client/pagination.ts';
import { type ExportFormat, RunExport } from '../../../jobs/runs/run-export.ts';
import { INTERRUPTED, TERMINATED } from '../../exit-codes.ts';
import { withProgress } from '../common/scan-progress.ts';
import { noteNoMatch, type SelectorFlags, selectorQuery } from '../common/selector-flags.ts';
import { type Session, wholeNumber } from '../common/session.ts';
import { printOutAndWait } from '../common/terminal.ts';

export interface ListFlags extends SelectorFlags {
  readonly limit?: string;
  readonly offset?: string;
  readonly order?: string;
  readonly format?: string;
  readonly payloads?: boolean;
}

/** After a signal, how long the reader has to take the last line. */
const LAST_LINE_MS = 5_000;

export async function exportRuns(session: Session, flags: ListFlags): Promise<void> {
  const limit = flags.limit === undefined ? undefined : wholeNumber('--limit', flags.limit);
  const file = new RunExport({ format: readFormat(flags), hasPayloads: flags.payloads === true, limit });
  if (flags.offset !== undefined) throw new CodedError('invalid', '--offset and --format cannot be used together');
  const query = { ...selectorQuery(flags), ...file.query, ...(flags.order !== undefined && { order: flags.order }) };
  keepHeapSmall();
  let hasStarted = false;
  let isPipeOpen = true;
  /** Ends the process, so the command must not return before it. */
  let interruption: Promise<never> | undefined;
  const incomplete = (cause: string): string =>
    `the export is incomplete: it failed after ${pluralize(file.runs, 'run')}: ${cause}`;
  const interrupt = (signal: NodeJS.Signals): void => {
    if (interruption !== undefined) return;
    const exit = (): never => process.exit(signal === 'SIGINT' ? INTERRUPTED : TERMINATED);
    const message = incomplete(`interrupted by ${signal}`);
    setTimeout(exit, LAST_LINE_MS);
    session.warn(message);
    interruption = printOutAndWait(file.failureLine(message)).then(exit);
  };
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt);
  try {
    await withProgress(session, async (ask) => {
      for await (const { reply } of everyPage({ ask }, { operation: 'run-find', query })) {
        await interruption;
        hasStarted = true;
        isPipeOpen = await printOutAndWait(file.write(reply.text));
        if (!isPipeOpen || file.isCut) return;
      }
    });
  } catch (error) {
    await interruption;
    const isOversized = error instanceof CodedError && isTooLarge(error);
    if (!hasStarted && !isOversized) throw error;
    const cause = error instanceof Error ? error.message : String(error);
    const message = incomplete(
      isOversized ? 'a run is too large for a NATS message: use an HTTP address as --url' : cause,
    );
    await printOutAndWait(file.failureLine(message));
    throw error instanceof CodedError ? new CodedError(error.code, message) : error;
  } finally {
    process.off('SIGINT', interrupt).off('SIGTERM', interrupt);
  }
  await interruption;
  if (!isPipeOpen) return;
  for (const warning of file.warnings()) session.warn(warning);
  if (file.isCut) session.warn(`the export ends at --limit ${limit}, but more runs match; they are listed job by job`);
  else if (file.runs === 0) noteNoMatch(session, flags);
  if (flags.delayed) session.note('runs waiting for their concurrency key are omitted: use --phase delayed,waiting');
}

function readFormat({ format = '', json }: ListFlags): ExportFormat {
  if (/^(jsonl|ndjson|json[-_ ]?lines)$/i.test(format)) return 'jsonl';
  if (format.toLowerCase() !== 'csv')
    throw new CodedError('invalid', `--format ${format}: use --format csv, --format jsonl, or --json for one document`);
  if (json) throw new CodedError('invalid', '--json and --format csv cannot be used together');
  return 'csv';
}
