import type { Command } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { monthMistakes } from '../../../jobs/schedule/time/months.ts';

/** Returns the error for a flag such as `--since 3M`. Some flags never reach a server. */
export function monthFlagError(command: Command): CodedError | undefined {
  const [fault] = command.options
    .filter(({ flags }) => /\b(?:duration|time|rate)>/.test(flags))
    .flatMap((option) => monthMistakes(`--${option.name()}`, command.getOptionValue(option.attributeName())));
  return fault && new CodedError('invalid', `${fault.field} ${fault.value} ${fault.message}: write ${fault.allowed}`);
}
