import type { Command } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { monthMistakes } from '../../../jobs/schedule/time/months.ts';

/** Refuses flags such as `--since 3M` before the command acts. Some flags never reach a server. */
export function refuseMonthFlags(command: Command): void {
  const [fault] = command.options
    .filter(({ flags }) => /\b(?:duration|time|rate)>/.test(flags))
    .flatMap((option) => monthMistakes(`--${option.name()}`, command.getOptionValue(option.attributeName())));
  if (fault !== undefined)
    throw new CodedError('invalid', `${fault.field} ${fault.value} ${fault.message}: write ${fault.allowed}`);
}
