/** Passes an attempt's full output to its job's processors. The run has finished, so they cannot delay or fail it. */
import { decodeOutput } from '../base/text/decode.ts';
import { choosesPath, EXPOSED_REASON } from '../jobs/exposure.ts';
import { describeEnding } from '../jobs/runs/describe-outcome.ts';
import { attemptDelivery, PermanentFailure } from './delivery-attempt.ts';
import type { Notifier, NotifierTools, OutputDue, Undelivered } from './notification.ts';
import type { ProcessorTools, Result } from './processors/processor.ts';
import { openProcessor } from './processors/processors.ts';
import type { NotificationSender, NotificationSenderOptions } from './sender.ts';
import { variablesOf } from './template-variables.ts';

export interface OutputProcessingOptions
  extends NotifierTools,
    Pick<NotificationSenderOptions, 'clock' | 'nodeName' | 'zones'>,
    Pick<ProcessorTools, 'log' | 'environment' | 'post'> {
  /** Provides the current settings. */
  readonly sender: Pick<NotificationSender, 'post'>;
  /** Processors can write to the server's keys and data (`exposure.ts`). Default: false. */
  readonly isExposed?: boolean;
}

export class OutputProcessing implements Pick<Notifier, 'process'> {
  readonly #options: OutputProcessingOptions;

  constructor(options: OutputProcessingOptions) {
    this.#options = options;
  }

  async process(execution: OutputDue, only: readonly string[] | null): Promise<readonly Undelivered[]> {
    const { clock, log, environment, post, sender, isExposed } = this.#options;
    const tools = { post, log, environment, secret: sender.post.secret, now: () => clock.now() };
    const done = Object.entries(execution.processors).map(async ([name, given]): Promise<readonly Undelivered[]> => {
      const process = openProcessor(name, given);
      if (process === null || !(only?.includes(name) ?? true)) return [];
      const failure = await attemptDelivery(clock, async (signal) => {
        if (isExposed && execution.isByOperator && choosesPath(name, given)) throw new PermanentFailure(EXPOSED_REASON);
        const result = await this.#readResult(execution);
        signal.throwIfAborted();
        await process(result, tools, signal);
      });
      return failure === null ? [] : [{ receiver: name, ...failure }];
    });
    return (await Promise.all(done)).flat();
  }

  async #readResult(execution: OutputDue): Promise<Result> {
    const { outputOf, sender } = this.#options;
    const { id, job, outcome, exitCode, outputBytes, output: end } = execution;
    const isComplete = Buffer.byteLength(end) >= outputBytes;
    const stored = isComplete ? undefined : await outputOf(id);
    const output = stored === undefined ? end : decodeOutput(stored);
    const isSuccess = outcome === 'succeeded';
    const reason = isSuccess ? '' : describeEnding({ outcome, exit_code: exitCode, signal: null, reason: '' });
    const happening = isSuccess ? 'succeeded' : 'failed';
    const title = `${job.name} ${happening}${reason === '' ? '' : `: ${reason}`}`;
    const source = { ...execution, isSuccess, happening, title, reason, output };
    return {
      execution,
      output,
      variables: variablesOf(source, { ...this.#options, publicUrl: sender.post.publicUrl }),
    };
  }
}
