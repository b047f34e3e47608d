/** Validates the job fields `env`, `pipefail`, `errexit`, `processes` and `inputs`, and merges them into the executor options. */

import type { ValidationError } from '../../base/errors.ts';
import type { Job } from '../job.ts';
import { JOB_DEFAULTS } from '../job-fields.ts';
import type { ExecutorConfig } from '../options/option-reader.ts';
import { isShellOptionOn, lineForShell } from '../options/shell-syntax.ts';
import { isManualOnly } from '../triggers.ts';
import { asVariables, defaultInputs, requiredInputs, withInputFields } from '../values/inputs.ts';
import { joinVariables, VARIABLE_NAME, VARIABLE_NAME_SYNTAX, writeVariables } from '../values/variables.ts';
import { kindOf } from './executor-kinds.ts';

/** The job's `env` takes precedence over the executor's `env` option. */
export function configWithFields(job: Job): ExecutorConfig {
  const { executor, executorConfig, env, pipefail, processes, inputs } = job;
  const config = executorConfig ?? {};
  const defaults = defaultInputs(inputs);
  if (executor === 'function' && inputs !== null) return withInputFields(config, { before: defaults });
  if (executor !== 'shell') return config;
  const variables = [writeVariables(asVariables(defaults)), String(config['env'] ?? ''), writeVariables(env ?? {})];
  return {
    ...config,
    ...(env === null && inputs === null ? {} : { env: joinVariables(...variables) }),
    ...(pipefail && { pipefail: config['pipefail'] ?? 'true', allow_sigpipe: config['allow_sigpipe'] ?? 'true' }),
    ...(hasErrexit(job) && { command: withErrexit(job, String(config['command'])) }),
    ...(processes === JOB_DEFAULTS.processes ? {} : { processes: String(processes) }),
  };
}

function hasErrexit(job: Job): boolean {
  const { command, shell } = job.executorConfig ?? {};
  const line = isShellOptionOn(job, 'errexit') ? lineForShell(command, shell) : '';
  return line.trim() !== '' && !line.startsWith('#!');
}

/** The command carries `set -e` itself, so that a node of any version applies it. */
function withErrexit(job: Job, command: string): string {
  // With `pipefail`, bash may replace `/bin/sh`, and bash clears `-e` in a command substitution.
  const mayClearIt = isShellOptionOn(job, 'pipefail') && /\$\(|`/.test(command);
  return `set -e; ${mayClearIt ? 'shopt -s inherit_errexit 2>/dev/null || :; ' : ''}${command}`;
}

export function checkInputs(job: Job): readonly ValidationError[] {
  const { executor, inputs, env } = job;
  if (inputs === null) return [];
  if (executor !== 'shell' && executor !== 'function') {
    const message = `are for shell jobs and functions, and the executor of this one is ${executor}`;
    return [{ field: 'inputs', value: inputs, allowed: 'none', message }];
  }
  const duplicates = Object.keys(inputs).filter((name) => Object.hasOwn(env ?? {}, name));
  const withoutDefault = isManualOnly(job) ? [] : requiredInputs(inputs);
  const says = (message: string) => (name: string) => ({
    field: `inputs.${name}`,
    value: null,
    allowed: 'a default',
    message,
  });
  return [
    ...duplicates.map((name) => ({
      field: `env.${name}`,
      value: name,
      allowed: 'another name',
      message: 'is an input too',
    })),
    ...withoutDefault.map(says('has no default, which automatically triggered runs need')),
  ];
}

export function checkShellFields(job: Job): readonly ValidationError[] {
  const { executor, env, pipefail, errexit, processes, background } = job;
  if (executor === 'shell') {
    return Object.entries(env ?? {}).flatMap(([name, value]) => {
      if (!VARIABLE_NAME.test(name))
        return [
          { field: `env.${name}`, value: name, allowed: VARIABLE_NAME_SYNTAX, message: 'is not a valid variable name' },
        ];
      const allowed = 'a text without NUL characters';
      return value.includes('\0')
        ? [{ field: `env.${name}`, value, allowed, message: 'contains a NUL character' }]
        : [];
    });
  }
  const given = {
    env,
    pipefail: pipefail || null,
    errexit: errexit || null,
    processes: processes === JOB_DEFAULTS.processes ? null : processes,
    // Custom executors also start processes, so they support `background`.
    background: background === JOB_DEFAULTS.background || kindOf(executor) === undefined ? null : background,
  };
  return Object.entries(given).flatMap(([field, value]) =>
    value === null
      ? []
      : [{ field, value, allowed: 'none', message: `is for shell jobs, and the executor of this one is ${executor}` }],
  );
}
