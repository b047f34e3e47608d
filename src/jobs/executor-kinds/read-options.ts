/** Parses a job's `executor_config` for its executor. API validation and the executors share this code. */

import { readFunctionOptions, readWorkerOptions } from '../options/function-options.ts';
import { readHttpOptions } from '../options/http-options.ts';
import { type OptionTable, type OptionValues, readTable } from '../options/option.ts';
import { type ExecutorConfig, OptionReader, type OptionsRead } from '../options/option-reader.ts';
import { readShellOptions } from '../options/shell-options.ts';
import type { ExecutorKind } from './executor-kind.ts';
import { kindOf } from './executor-kinds.ts';

type Read = (config: ExecutorConfig) => OptionsRead<unknown>;

/**
 * These executors have interdependent options and hand-written parsers, so their tables are only documentation.
 * `executor-kinds.test.ts` keeps the two in sync.
 */
const CUSTOM_READERS: ReadonlyMap<string, Read> = new Map<string, Read>([
  ['shell', readShellOptions],
  ['http', readHttpOptions],
  ['function', readFunctionOptions],
  ['worker', readWorkerOptions],
]);

export function readOptions(executor: string, config: ExecutorConfig): OptionsRead<unknown> {
  const own = CUSTOM_READERS.get(executor);
  if (own !== undefined) return own(config);
  const kind = kindOf(executor);
  // Only the nodes know a custom executor's options, so accept any strings.
  return kind === undefined ? new OptionReader('', config).result({}) : readByTable(executor, kind, config);
}

export function readByTable<Table extends OptionTable>(
  executor: string,
  { options, check }: ExecutorKind<Table>,
  config: ExecutorConfig,
): OptionsRead<OptionValues<Table>> {
  const reader = new OptionReader(executor, config);
  const values = readTable(options, reader);
  check?.(values as never, reader);
  return reader.result(values);
}
