/**
 * Warns if a shell job can end with the wrong result, and suggests a corrected command. Nothing here changes a job.
 * This folder imports the parser, so servers, hosts and the web UI load it on first use.
 *
 *   command ─► tree ─► check-script ─ check-statements ─ check-step ─► findings ─► advice
 *                           ▲──────────── inner-shell ───────┘
 */
import { MASK } from '../../base/text/mask.ts';
import { LATEST_DEFAULTS } from '../fields/defaults-field.ts';
import type { Job } from '../job.ts';
import { parseGoBool } from '../options/option-reader.ts';
import { endsWithEarlyReader, suitsPipefail } from '../options/pipefail-default.ts';
import { commandToCheck, lineForShell, SIGPIPE_STATUS } from '../options/shell-syntax.ts';
import { splitWords } from '../options/split-words.ts';
import { withoutPlainSecrets } from '../secrets/plain-secrets.ts';
import { checkScript, type ShellSettings } from './check-script.ts';

export type ShellJob = Pick<Job, 'executor' | 'executorConfig' | 'pipefail' | 'defaults' | 'background'>;

export interface CommandAdvice {
  /** The problems and, on lines of its own, the corrected command with its secrets masked. */
  readonly warning: string;
  readonly problems: readonly string[];
  /** The whole corrected command, not masked. Absent if no safe correction is known. */
  readonly suggested?: string;
}

export function adviseOnCommand(job: ShellJob): CommandAdvice | undefined {
  const command = commandToCheck(job);
  if (command === '') return undefined;
  const { problems, corrected } = checkScript(command, settingsOf(job, command));
  if (problems.length === 0) return undefined;
  const warning = problems.join('; ');
  if (corrected === undefined || !isClean(job, corrected)) return { warning, problems };
  if (lineForShell(command, job.executorConfig?.['shell']) === '' && splitWords(corrected)?.operator !== null)
    return { warning, problems };
  const [before, after] = [mask(String(job.executorConfig?.['command'])), mask(corrected)];
  // New quotes can keep a password from being recognised, which would reveal it to viewers.
  if (before.secrets !== after.secrets) return { warning, problems };
  const needsBash = corrected.includes('bash') && !command.includes('bash');
  const note = `${needsBash ? ' (needs bash)' : ''}${after.secrets === '' ? '' : ` (fill in each ${MASK})`}`;
  return {
    warning: `${warning}. Suggested command${note}:\n${after.text.trimEnd()}\n`,
    problems,
    suggested: corrected,
  };
}

function settingsOf({ executorConfig, pipefail, defaults, background }: ShellJob, command: string): ShellSettings {
  const option = (name: string): boolean | undefined => parseGoBool(String(executorConfig?.[name]));
  const isLatest = pipefail && defaults >= LATEST_DEFAULTS;
  const hasPipefail = isLatest ? (option('pipefail') ?? true) : pipefail || option('pipefail') === true;
  const allowsSigpipe = hasPipefail && (option('allow_sigpipe') ?? isLatest) && endsWithEarlyReader(command);
  return {
    hasPipefail,
    accepted: allowsSigpipe ? [SIGPIPE_STATUS] : [],
    handlesBackground: background === 'end' || background === 'wait',
  };
}

/** An edit may keep the job's `pipefail` or derive it again, and the corrected command must be right either way. */
function isClean(job: ShellJob, command: string): boolean {
  const derived = job.defaults >= LATEST_DEFAULTS ? suitsPipefail(command) : job.pipefail;
  return [...new Set([job.pipefail, derived])].every(
    (pipefail) => checkScript(command, settingsOf({ ...job, pipefail }, command)).problems.length === 0,
  );
}

function mask(command: string): { readonly text: string; readonly secrets: string } {
  const secrets: string[] = [];
  const text = String(withoutPlainSecrets('command', command, (_, secret) => secrets.push(secret)));
  return { text, secrets: secrets.join('\0') };
}
