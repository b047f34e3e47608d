import { readInput } from './function-options.ts';
import { DURATION, type ExecutorConfig, OptionReader, type OptionsRead, timeLimit } from './option-reader.ts';

export interface WorkerOptions {
  /** JSON text, or '' for undefined. */
  readonly input: string;
  readonly timeoutMs: number | null;
}

export function readWorkerOptions(config: ExecutorConfig): OptionsRead<WorkerOptions> {
  const reader = new OptionReader('worker', config);
  const input = readInput(reader);
  const timeoutMs = reader.parsed('timeout', timeLimit, DURATION);
  return reader.result({ input, timeoutMs });
}
