/** The input of an output processor: a finished attempt with its full output. */
import type { Log } from '../../base/telemetry.ts';
import type { Variables } from '../../jobs/options/templates.ts';
import type { OutputDue } from '../notification.ts';
import type { Tools } from '../receivers/receiver.ts';

export interface Result {
  readonly execution: OutputDue;
  readonly output: string;
  readonly variables: Variables;
}

export interface ProcessorTools extends Pick<Tools, 'post' | 'now' | 'secret'> {
  readonly log: Log;
  readonly environment: Readonly<Record<string, string | undefined>>;
}

/** Resolves once the output is delivered, and rejects with the reason otherwise. */
export type Processor<Options> = (
  options: Options,
  result: Result,
  tools: ProcessorTools,
  signal: AbortSignal,
) => Promise<void>;
