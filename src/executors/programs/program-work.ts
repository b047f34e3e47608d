import type { ProgramManifest, ProgramValues } from '../../jobs/executor-kinds/program-kind.ts';
import { readByTable } from '../../jobs/executor-kinds/read-options.ts';
import { JOB_DEFAULTS } from '../../jobs/job-fields.ts';
import { formatOptionErrors } from '../../jobs/options/format-errors.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { Task } from '../executor.ts';
import type { ChildWork, KeptOutput } from '../hosts/host-protocol.ts';
import { taskEnvironment, withoutUser } from '../hosts/system-environment.ts';

/** A custom executor: a program installed on this node. */
export interface Program extends ProgramManifest {
  /** The manifest's directory, in which the program runs. */
  readonly directory: string;
}

/** Builds the child process, which gets one line of JSON on stdin. Returns an error message for invalid options. */
export function programWorkOf(
  task: Task,
  { words, user, kind, directory }: Program,
  nodeEnvironment: Readonly<Record<string, string>>,
  kept: KeptOutput | null,
): ChildWork | string {
  const { execution, run, job, attempt, fence, scheduledAtMs, executor, graceMs, outputBytesMax } = task;
  const read = readByTable(executor, kind, task.config);
  if (read.type === 'faults') return formatOptionErrors(executor, read.faults, task.masked);
  const { timeout: timeoutMs, mem_limit: memoryBytesMax, payload, ...own } = read.options as ProgramValues;
  const options = Object.fromEntries(Object.entries(own).filter(([, value]) => value !== null && value !== ''));
  const scheduledAt = scheduledAtMs === null ? null : writeInstant(scheduledAtMs);
  const start = { job, run, execution, attempt, fence, scheduled_at: scheduledAt, options, payload };
  const inherited = user === '' ? nodeEnvironment : withoutUser(nodeEnvironment);
  return {
    ...{ execution, outputBytesMax, kept },
    isTriedAgain: task.isTriedAgain === true,
    endsBackground: task.endsBackground === true,
    waitsForOutput: task.waitsForOutput === true,
    hasMessages: true,
    ...(task.masked === undefined ? {} : { masked: task.masked }),
    command: {
      ...{ words, user, directory, timeoutMs, memoryBytesMax, graceMs },
      interpreter: null,
      isPipefail: false,
      processesMax: JOB_DEFAULTS.processes,
      environment: { ...inherited, ...taskEnvironment(task) },
      payload: Buffer.from(`${JSON.stringify(start)}\n`),
      // Keep stderr from interleaving with messages.
      isSplit: true,
    },
  };
}
