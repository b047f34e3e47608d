/** The `pipefail` and `errexit` that a new shell command gets. */
import type { Job } from '../job.ts';
import { lineForShell } from './shell-syntax.ts';

export interface ShellDefaults {
  readonly pipefail?: true;
  readonly errexit?: true;
}

export const PIPE = /(?<![|>])\|(?!\|)/;
const SEPARATOR = /;|(?<!\\)\n/;

/** Takes the options `command` and `shell`, which need not be valid. Omits a field that would have no effect. */
export function shellDefaults(command: unknown, shell: unknown): ShellDefaults {
  const line = lineForShell(command, shell);
  return {
    ...(PIPE.test(line) && { pipefail: true }),
    ...(!line.startsWith('#!') && SEPARATOR.test(line.trim()) && { errexit: true }),
  };
}

/** The executor options for a run's own command. A field stays off if the job has turned it off for its own command. */
export function optionsForOwnCommand(job: Job, command: string): Readonly<Record<string, string>> {
  const config = job.executorConfig ?? {};
  const ofJob = shellDefaults(config['command'], config['shell']);
  const ofRun = shellDefaults(command, 'true');
  const isOn = (field: keyof ShellDefaults): boolean =>
    ofRun[field] === true && config[field] === undefined && (job[field] || ofJob[field] !== true);
  return {
    ...(isOn('pipefail') && { pipefail: 'true', allow_sigpipe: String(config['allow_sigpipe'] ?? 'true') }),
    ...(isOn('errexit') && { errexit: 'true' }),
  };
}
