/**
 * Warns if a shell job can end with the wrong result, and suggests a corrected command. Nothing here changes a job.
 * This folder imports the parser, so servers, hosts and the web UI load it on first use.
 *
 *   command ─► tree ─► check-script ─ check-statements ─ check-step ─► findings ─► advice
 *                           ▲──────────── inner-shell ───────┘
 */
import { MASK } from '../../base/text/mask-sign.ts';
import { LATEST_DEFAULTS } from '../fields/defaults-field.ts';
import type { Job } from '../job.ts';
import { exitCodeOptionIn, readExitCodes } from '../options/exit-code-lists.ts';
import { OptionReader, parseGoBool } from '../options/option-reader.ts';
import { endsWithEarlyReader, suitsPipefail } from '../options/pipefail-default.ts';
import { commandToCheck, lineForShell, SIGPIPE_STATUS, textToCheck } from '../options/shell-syntax.ts';
import { splitWords } from '../options/split-words.ts';
import { withoutPlainSecrets } from '../secrets/plain-secrets.ts';
import { pastedScriptCautions } from './cautions.ts';
import { checkScript, type ShellSettings } from './check-script.ts';
import { containerCommands } from './container-commands.ts';
import type { ProblemKind } from './findings.ts';

export type ShellJob = Pick<Job, 'executor' | 'executorConfig' | 'pipefail' | 'defaults' | 'background'>;

export interface CommandAdvice {
  /** The problems and, on lines of its own, the corrected command with its secrets masked. */
  readonly warning: string;
  readonly problems: readonly string[];
  /** The whole corrected command, not masked. Absent if no safe correction is known. */
  readonly suggested?: string;
}

export function adviseOnCommand(job: ShellJob): CommandAdvice | undefined {
  const text = textToCheck(job);
  if (text === '') return undefined;
  const isShellJob = job.executor === 'shell';
  const commands = isShellJob ? [commandToCheck(job)] : containerCommands(job.executorConfig);
  const cautions = new Map<string, string>();
  const checks = commands.map((command) => checkScript(command, settingsOf(job, command), cautions));
  const found = new Map(checks.flatMap(({ problems }) => [...problems]));
  // An image may lack the shell that a correction needs.
  const corrected = isShellJob ? checks[0]?.corrected : undefined;
  const shown = corrected === undefined ? undefined : describeIfSafe(job, corrected);
  const problems = [
    ...[...found].map(([kind, problem]) => (shown === undefined ? problem + (HINTS[kind] ?? '') : problem)),
    ...cautions.values(),
    ...(isShellJob ? pastedScriptCautions(text) : []),
  ];
  if (problems.length === 0) return undefined;
  const warning = problems.join('; ');
  return corrected && shown
    ? { warning: `${warning}. ${shown}`, problems, suggested: corrected }
    : { warning, problems };
}

/** Shown in place of a corrected command. */
const HINTS: Partial<Record<ProblemKind, string>> = {
  hidden: ': unless that is intended, save $? after it, and exit with that status after any cleanup',
  idle: ': use if for a test, and { grep PATTERN || [ $? = 1 ]; } for a search',
  sigpipe: ': write its producer as { PRODUCER || [ $? = 141 ]; }',
};

function describeIfSafe(job: ShellJob, corrected: string): string | undefined {
  const command = String(job.executorConfig?.['command']);
  // A correction would stop at a listed code, and the run would succeed with half of its work done.
  if (successCodesOf(job).length > 0 || !isClean(job, corrected)) return undefined;
  if (lineForShell(command, job.executorConfig?.['shell']) === '' && splitWords(corrected)?.operator !== null)
    return undefined;
  const { text, secrets } = mask(corrected);
  // New quotes can keep a password from being recognised, which would reveal it to viewers.
  if (secrets !== mask(command).secrets) return undefined;
  const needsBash = corrected.includes('bash') && !command.includes('bash');
  const stopsIn = (script: string): number => script.split(/set -e|\|\| exit|failed-/).length;
  const notes = [
    stopsIn(corrected) > stopsIn(command) && 'skips later commands after a failure',
    needsBash && 'needs bash where the pipeline runs',
    secrets !== '' && `fill in each ${MASK}`,
  ]
    .filter(Boolean)
    .join(', ');
  // The last newline separates the command from a following warning.
  return `Suggested command${notes && ` (${notes})`}:\n${text.trimEnd()}\n`;
}

function successCodesOf({ executorConfig }: ShellJob): readonly number[] {
  if (exitCodeOptionIn(executorConfig) === undefined) return [];
  return readExitCodes(new OptionReader('shell', executorConfig ?? {})).successCodes ?? [];
}

function settingsOf(job: ShellJob, command: string): ShellSettings {
  const { executorConfig, pipefail, defaults, background } = job;
  const option = (name: string): boolean | undefined => parseGoBool(String(executorConfig?.[name]));
  const isLatest = pipefail && defaults >= LATEST_DEFAULTS;
  const hasPipefail = isLatest ? (option('pipefail') ?? true) : pipefail || option('pipefail') === true;
  const allowsSigpipe = hasPipefail && (option('allow_sigpipe') ?? isLatest) && endsWithEarlyReader(command);
  return {
    hasPipefail,
    accepted: successCodesOf(job).concat(allowsSigpipe ? [SIGPIPE_STATUS] : []),
    successCodes: successCodesOf(job).filter((code) => code !== 0),
    handlesBackground: background === 'end' || background === 'wait',
  };
}

/** An edit may keep the job's `pipefail` or derive it again, and the corrected command must be right either way. */
function isClean(job: ShellJob, command: string): boolean {
  const derived = job.defaults >= LATEST_DEFAULTS ? suitsPipefail(command) : job.pipefail;
  return [...new Set([job.pipefail, derived])].every(
    (pipefail) => checkScript(command, settingsOf({ ...job, pipefail }, command)).problems.size === 0,
  );
}

function mask(command: string): { readonly text: string; readonly secrets: string } {
  const secrets: string[] = [];
  const text = String(withoutPlainSecrets('command', command, (_, secret) => secrets.push(secret)));
  return { text, secrets: secrets.join('\0') };
}
