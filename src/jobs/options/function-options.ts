/** Parses the options of the `function` and `worker` executors. */

import { inputText, WRITTEN_INPUT } from '../values/raw-input.ts';
import { parseSize } from '../values/size.ts';
import {
  DURATION_SYNTAX,
  type ExecutorConfig,
  OptionReader,
  type OptionsRead,
  parseTimeLimit,
  SIZE_SYNTAX,
} from './option-reader.ts';

export interface FunctionOptions {
  /** Relative to `--functions-dir`. */
  readonly module: string;
  readonly exportName: string;
  /** JSON text, or '' for undefined. */
  readonly input: string;
  readonly timeoutMs: number | null;
  readonly memoryBytesMax: number | null;
}

export const INPUT_BYTES_MAX = 64 * 1_024;

export function readFunctionOptions(config: ExecutorConfig, isStored = false): OptionsRead<FunctionOptions> {
  const reader = new OptionReader('function', config);
  const module = reader.needed('module').trim();
  const exportName = reader.text('export').trim() || 'default';
  const input = readInput(reader, isStored);
  const timeoutMs = reader.parsed('timeout', parseTimeLimit, DURATION_SYNTAX);
  const memoryBytesMax = reader.parsed('mem_limit', parseSize, SIZE_SYNTAX);
  return reader.result({ module, exportName, input, timeoutMs, memoryBytesMax });
}

/** `isStored`: the input is an event's stored payload, which has its own limit. */
function readInput(reader: OptionReader, isStored: boolean): string {
  const input = reader.json('input');
  if (input === undefined) return '';
  const text = inputText(input, reader.json(WRITTEN_INPUT));
  const sizeBytes = Buffer.byteLength(text, 'utf8');
  if (sizeBytes > INPUT_BYTES_MAX && !isStored) {
    // Report the size instead of the value, which would make the response just as large.
    reader.addError('input', `at most ${INPUT_BYTES_MAX} bytes of JSON`, 'is too large', `(${sizeBytes} bytes)`);
  }
  return text;
}

export interface WorkerOptions {
  /** JSON text, or '' for undefined. */
  readonly input: string;
  readonly timeoutMs: number | null;
}

export function readWorkerOptions(config: ExecutorConfig, isStored = false): OptionsRead<WorkerOptions> {
  const reader = new OptionReader('worker', config);
  const input = readInput(reader, isStored);
  const timeoutMs = reader.parsed('timeout', parseTimeLimit, DURATION_SYNTAX);
  return reader.result({ input, timeoutMs });
}
