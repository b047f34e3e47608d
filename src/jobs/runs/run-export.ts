/** Turns the pages of `GET /v1/runs/find` into CSV or JSON lines, for the command line and the web UI. */

import { membersOf, partsOf } from '../../base/json/json-parts.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import { csvCell, csvJsonCell } from './csv.ts';
import { LATER_ATTRIBUTES } from './run-attributes.ts';

export type ExportFormat = 'csv' | 'jsonl';

export interface ExportOptions {
  readonly format: ExportFormat;
  readonly hasPayloads: boolean;
  /** The maximum number of runs. Default: all. */
  readonly limit?: number | undefined;
}

/** Scripts may read columns by position, so add new ones at the end. */
const COLUMNS = [
  ...['id', 'job', 'type', 'cause', 'state', 'phase', 'scheduled_at', 'created_at', 'started_at', 'finished_at'],
  ...['took_ms', 'nodes', 'key', 'concurrency_key', 'schedule', 'priority', 'by', 'workflow', 'retried_as', 'why'],
  'error_line',
  ...LATER_ATTRIBUTES,
];
const JSON_COLUMNS = ['headers', 'payload'];
/** Without it, Excel reads the file in a legacy encoding. */
const BYTE_ORDER_MARK = '\ufeff';
/** Excel's limits. */
const SPREADSHEET_MAX = { rows: 1_048_576, cellLength: 32_767 };

/** One export. It keeps only counts, so its memory does not grow. */
export class RunExport {
  runs = 0;
  /** Whether a run beyond the limit was seen. */
  isCut = false;
  readonly #options: ExportOptions;
  #hasHeader = false;
  #missingPayloads = 0;
  #withheldPayloads = 0;
  #hasLongCell = false;

  constructor(options: ExportOptions) {
    this.#options = options;
  }

  /** The query fields to add to the selector. After a failover, a lagging server could otherwise omit runs. */
  get query(): Readonly<Record<string, string>> {
    const { hasPayloads, limit = Number.POSITIVE_INFINITY } = this.#options;
    return { consistent: 'true', limit: String(Math.min(limit + 1, 1_000)), ...(hasPayloads && { payloads: 'true' }) };
  }

  /** Returns the text for the next page. It works on the response's JSON text, since parsing would round numbers. */
  write(page: string): string {
    const { format, hasPayloads, limit = Number.POSITIVE_INFINITY } = this.#options;
    const found = partsOf(membersOf(page).get('items') ?? '[]');
    const items = found.slice(0, limit - this.runs);
    this.isCut ||= items.length < found.length;
    let text = '';
    if (format === 'csv' && !this.#hasHeader)
      text = `${BYTE_ORDER_MARK}${[...COLUMNS, ...(hasPayloads ? JSON_COLUMNS : [])].join()}\r\n`;
    this.#hasHeader = true;
    for (const item of items) {
      const members = hasPayloads ? membersOf(item) : undefined;
      if (members?.has('payload_withheld')) this.#withheldPayloads += 1;
      else if (members?.has('stored_payload') && !members.has('payload')) this.#missingPayloads += 1;
      text += format === 'csv' ? this.#row(JSON.parse(item), members) : `${item}\n`;
    }
    this.runs += items.length;
    return text;
  }

  /** A last line that keeps a partial file from looking complete. */
  failureLine(message: string): string {
    return this.#options.format === 'csv' ? `${csvCell(message)}\r\n` : `${JSON.stringify({ error: message })}\n`;
  }

  /** What the finished export lacks. */
  warnings(): readonly string[] {
    const [missing, withheld] = [this.#missingPayloads, this.#withheldPayloads];
    const isTooLarge = this.#options.format === 'csv' && (this.#hasLongCell || this.runs >= SPREADSHEET_MAX.rows);
    return [
      ...(missing > 0 ? [`${pluralize(missing, 'payload')} ${missing === 1 ? 'is' : 'are'} no longer stored`] : []),
      ...(withheld > 0
        ? [
            `${pluralize(withheld, 'large or gathered payload')} ${withheld === 1 ? 'is' : 'are'} omitted: exporting such payloads requires the operator role`,
          ]
        : []),
      ...(isTooLarge
        ? [
            `${this.#hasLongCell ? 'a cell' : 'the file'} is too large for a spreadsheet, which would cut it: use JSON lines`,
          ]
        : []),
    ];
  }

  #row(run: Readonly<Record<string, unknown>>, members: ReadonlyMap<string, string> | undefined): string {
    // A run that waits to retry has the `why` and `error_line` of its last attempt here.
    const fallbacks: Readonly<Record<string, unknown>> = Object(run['last_error']);
    const texts = COLUMNS.map((column) => [run[column] ?? fallbacks[column] ?? ''].flat().join(' '));
    const values = members === undefined ? [] : JSON_COLUMNS.map((column) => members.get(column) ?? '');
    this.#hasLongCell ||= [...texts, ...values].some(({ length }) => length > SPREADSHEET_MAX.cellLength);
    return `${[...texts.map(csvCell), ...values.map(csvJsonCell)].join()}\r\n`;
  }
}
