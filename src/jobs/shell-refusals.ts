/** The shell commands for which a job must choose `pipefail` or `errexit` itself. */
import type { ValidationError } from '../base/errors.ts';
import { PIPE } from './options/shell-defaults.ts';
import { lineForShell } from './options/shell-syntax.ts';

/**
 * Refuses a command in which `pipefail` could change a branch. Call it only if neither the job nor its executor options
 * set `pipefail`. It is asynchronous because it loads the parser on first use.
 */
export async function pipefailRefusal(command: unknown, shell: unknown): Promise<ValidationError | undefined> {
  const line = lineForShell(command, shell);
  if (!PIPE.test(line) || /^\s*set\s[^\n;]{0,80}\bpipefail\b/m.test(line)) return undefined;
  const cause = (await import('./shell/tested-pipeline.ts')).describeTestedPipeline(line);
  if (cause === undefined) return undefined;
  return {
    field: 'pipefail',
    value: null,
    allowed: 'true (a pipeline fails if any of its commands fails) or false (only its last command counts)',
    message: `must be set, because ${cause}`,
  };
}

/** Refuses a script in which `errexit` would skip commands that are meant to run. Call it only if the job does not set it. */
export async function errexitRefusal(line: string, hasSuccessCodes: boolean): Promise<ValidationError | undefined> {
  if (/^\s*set\s+[+-]e/.test(line)) return undefined;
  const refusal = (cause: string): ValidationError => ({
    field: 'errexit',
    value: null,
    allowed: 'true (any failed command ends the script) or false (only the last command counts)',
    message: `must be set, because ${cause}`,
  });
  if (hasSuccessCodes) return refusal('a code in success_exit_codes would end the script early, as a success');
  if (!/\$\{?(?:\?|PIPESTATUS)/.test(line)) return undefined;
  const { checkScript } = await import('./shell/check-script.ts');
  const problems = checkScript(line, {
    hasPipefail: true,
    hasErrexit: true,
    successCodes: [],
    handlesBackground: true,
  });
  return problems.has('status') ? refusal('a failure would end the script before it reads $?') : undefined;
}
