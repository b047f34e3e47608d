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
const ATTEMPT_INPUT_BYTES_MAX = 1_024 * 1_024;

/**
 * The limit when an attempt starts. It is higher because the job may have gained inputs since the payload was accepted.
 * A stored payload has its own limit.
 */
export function attemptInputBytesMax({ hasStoredPayload }: { readonly hasStoredPayload?: true }): number {
  return hasStoredPayload ? Number.POSITIVE_INFINITY : ATTEMPT_INPUT_BYTES_MAX;
}

export function readFunctionOptions(
  config: ExecutorConfig,
  inputBytesMax = INPUT_BYTES_MAX,
): OptionsRead<FunctionOptions> {
  const reader = new OptionReader('function', config);
  const module = reader.needed('module').trim();
  const exportName = reader.text('export').trim() || 'default';
  const input = readInput(reader, inputBytesMax);
  const timeoutMs = reader.parsed('timeout', parseTimeLimit, DURATION_SYNTAX);
  const memoryBytesMax = reader.parsed('mem_limit', parseSize, SIZE_SYNTAX);
  return reader.result({ module, exportName, input, timeoutMs, memoryBytesMax });
}

function readInput(reader: OptionReader, bytesMax: number): string {
  const input = reader.json('input');
  if (input === undefined) return '';
  const text = inputText(input, reader.json(WRITTEN_INPUT));
  const sizeBytes = Buffer.byteLength(text, 'utf8');
  if (sizeBytes > bytesMax) {
    // Report the size instead of the value, which would make the response just as large.
    reader.addError('input', `at most ${bytesMax} bytes of JSON`, 'is too large', `(${sizeBytes} bytes)`);
  }
  return text;
}

export interface WorkerOptions {
  /** JSON text, or '' for undefined. */
  readonly input: string;
  readonly timeoutMs: number | null;
}

export function readWorkerOptions(config: ExecutorConfig, inputBytesMax = INPUT_BYTES_MAX): OptionsRead<WorkerOptions> {
  const reader = new OptionReader('worker', config);
  const input = readInput(reader, inputBytesMax);
  const timeoutMs = reader.parsed('timeout', parseTimeLimit, DURATION_SYNTAX);
  return reader.result({ input, timeoutMs });
}
