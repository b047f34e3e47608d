/** Finds the values of a valid job that would be ignored or misread. Unlike other validation errors, stored jobs can have them. */
import type { ValidationError } from '../base/errors.ts';
import { nearestName } from '../base/text/nearest-name.ts';
import type { ExecutorKind } from './executor-kinds/executor-kind.ts';
import { kindOf } from './executor-kinds/executor-kinds.ts';
import { readByTable, readOptions } from './executor-kinds/read-options.ts';
import type { Job } from './job.ts';
import { processorMistakes } from './options/processor-kinds.ts';
import { operatorMistakes } from './options/shell-options.ts';
import { CATCH_UP_WINDOW_MS } from './schedule/catch-up.ts';
import { parseSchedule } from './schedule/schedule.ts';
import { scheduleMistakes } from './schedule/schedule-mistakes.ts';
import { writeInstant } from './schedule/time/instant.ts';
import { monthMistakes } from './schedule/time/months.ts';
import { triggersOf } from './triggers.ts';
import { WRITTEN_INPUT } from './values/raw-input.ts';

type Programs = ReadonlyMap<string, ExecutorKind>;

/** `written` is the schedule before its words were translated, which loses their letter case. */
export function jobMistakes(
  job: Job,
  programs?: Programs,
  written: unknown = job.schedule,
): readonly ValidationError[] {
  return [
    ...scheduleMistakes(written),
    ...optionMistakes(job, programs),
    ...operatorMistakes(job),
    ...processorMistakes(job),
    ...streamMistakes(job),
  ];
}

/** A job that deletes itself leaves no version, and so no position in its stream. */
function streamMistakes({ ephemeral, natsStream }: Job): readonly ValidationError[] {
  if (!ephemeral || natsStream === '') return [];
  const message =
    'cannot be used with nats_stream: the job would lose its position, and its successor would run every message again';
  return [{ field: 'ephemeral', value: true, allowed: 'false, or a job without nats_stream', message }];
}

/** An `@at` time that is too long ago to run. */
export function passedTime(job: Job, nowMs: number): readonly ValidationError[] {
  if (!/@at\s/i.test(job.schedule) || !triggersOf(job).isScheduled) return [];
  const parsed = parseSchedule(job.schedule, job.name);
  if (parsed.type === 'fault' || parsed.schedule.type !== 'at') return [];
  const { atMs } = parsed.schedule;
  if (atMs > nowMs - CATCH_UP_WINDOW_MS) return [];
  const allowed = 'a time in the future, or @manually, or a job with disabled: true';
  return [
    {
      field: 'schedule',
      value: `@at ${writeInstant(atMs)}`,
      allowed,
      message: 'has passed, so the job would never run',
    },
  ];
}

function optionMistakes({ executor, executorConfig }: Job, programs?: Programs): readonly ValidationError[] {
  const program = programs?.get(executor);
  const options = (program ?? kindOf(executor))?.options;
  // Only the nodes know the options of a custom executor without a manifest.
  if (options === undefined || executorConfig === null) return [];
  const known = Object.keys(options);
  const durations = known.filter((name) => options[name]?.type === 'duration');
  const months = durations.flatMap((name) => monthMistakes(`executor_config.${name}`, executorConfig[name]));
  // Dkron's clients may send an empty string for every option that they know.
  const others = Object.keys(executorConfig).filter(
    (name) => !Object.hasOwn(options, name) && name !== WRITTEN_INPUT && executorConfig[name] !== '',
  );
  if (others.length === 0) return months;
  // A parser may still read an option that has left the reference.
  const read = program ? readByTable(executor, program, executorConfig) : readOptions(executor, executorConfig);
  const ignored = new Set(read.type === 'options' ? read.ignored.keys : others);
  const unknown = others
    .filter((name) => ignored.has(name))
    .map((name) => ({
      field: `executor_config.${name}`,
      value: null,
      allowed: nearestName(name, known) ?? (known.join(', ') || 'none'),
      message: `is not an option of the ${executor} executor`,
    }));
  return [...unknown, ...months];
}
