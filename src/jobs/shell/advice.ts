/**
 * Warns if a command can end with the wrong result although its shell is strict. Nothing here changes a job.
 * This folder imports the parser, so servers, hosts and the web UI load it on first use.
 */
import type { Job } from '../job.ts';
import { exitCodeOptionIn, readExitCodes } from '../options/exit-code-lists.ts';
import { OptionReader } from '../options/option-reader.ts';
import { commandToCheck, isShellOptionOn, textToCheck } from '../options/shell-syntax.ts';
import { pastedScriptCautions } from './cautions.ts';
import { checkScript } from './check-script.ts';
import { containerCommands } from './container-commands.ts';

export type ShellJob = Pick<Job, 'executor' | 'executorConfig' | 'pipefail' | 'errexit' | 'background'>;

export function commandWarning(job: ShellJob): string | undefined {
  const text = textToCheck(job);
  if (text === '') return undefined;
  const isShellJob = job.executor === 'shell';
  const commands = isShellJob ? [commandToCheck(job)] : containerCommands(job.executorConfig);
  const settings = {
    hasPipefail: isShellOptionOn(job, 'pipefail'),
    hasErrexit: isShellOptionOn(job, 'errexit'),
    successCodes: successCodesOf(job),
    handlesBackground: job.background === 'end' || job.background === 'wait',
  };
  const found = new Map(commands.flatMap((command) => [...checkScript(command, settings)]));
  const problems = [...found.values(), ...(isShellJob ? pastedScriptCautions(text) : [])];
  return problems.length === 0 ? undefined : problems.join('; ');
}

function successCodesOf({ executorConfig }: ShellJob): readonly number[] {
  if (exitCodeOptionIn(executorConfig) === undefined) return [];
  const { successCodes = [] } = readExitCodes(new OptionReader('shell', executorConfig ?? {}));
  return successCodes.filter((code) => code !== 0);
}
