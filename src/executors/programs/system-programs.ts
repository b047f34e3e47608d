/** Custom executors: external programs, each described by a JSON manifest in `--executors-dir`. */

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { messageOf } from '../../base/errors.ts';
import type { Log } from '../../base/telemetry.ts';
import { decodeText } from '../../base/text/decode.ts';
import { EXECUTORS } from '../../jobs/executor-kinds/executor-kinds.ts';
import { type ProgramManifest, type ProgramValues, readManifest } from '../../jobs/executor-kinds/program-kind.ts';
import { readByTable } from '../../jobs/executor-kinds/read-options.ts';
import type { Json } from '../../jobs/job.ts';
import { JOB_DEFAULTS } from '../../jobs/job-fields.ts';
import { formatOptionErrors } from '../../jobs/options/format-errors.ts';
import { attributesOf } from '../../jobs/runs/run-attributes.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { AttemptSpec } from '../executor.ts';
import type { ChildWork, KeptOutput } from '../hosts/host-protocol.ts';
import { attemptEnvironment, findProgram, withoutUser } from '../hosts/system-environment.ts';

const MANIFEST = /^([a-z0-9][a-z0-9_-]{0,63})\.json$/;
const MANIFEST_BYTES_MAX = 256 * 1024;
const PROGRAMS_MAX = 100;

/** Loads the custom executors, keyed by manifest name. Invalid manifests are logged and skipped. */
export function readPrograms(directory: string, log: Log): ReadonlyMap<string, Program> {
  const programs = new Map<string, Program>();
  if (directory === '') return programs;
  const folder = resolve(directory);
  for (const file of manifestsIn(folder, log)) {
    const name = MANIFEST.exec(file)?.[1];
    const program = name === undefined ? 'a name is lower-case letters, digits, _ and -' : readProgram(folder, name);
    if (typeof program === 'string') log.error(`executor ${join(folder, file)} is left out: ${program}`);
    else programs.set(name as string, program);
  }
  return programs;
}

/** Whether the program is installed. A server with only the manifest can still validate job options. */
export function isProgramInstalled({ words, directory }: Program): boolean {
  return findProgram(words[0], process.env['PATH'] ?? '', directory) !== undefined;
}

function manifestsIn(folder: string, log: Log): readonly string[] {
  try {
    const files = readdirSync(folder).filter((file) => file.endsWith('.json'));
    if (files.length > PROGRAMS_MAX)
      log.error(`${folder}: only the first ${PROGRAMS_MAX} of ${files.length} executors are loaded`);
    return files.sort().slice(0, PROGRAMS_MAX);
  } catch (error) {
    log.error(`--executors-dir ${folder} cannot be read: ${messageOf(error)}`);
    return [];
  }
}

/** Returns an error message on failure. */
function readProgram(directory: string, name: string): Program | string {
  if (Object.hasOwn(EXECUTORS, name)) return `Carillon has an executor ${name} of its own: choose another name`;
  const file = join(directory, `${name}.json`);
  try {
    const stats = statSync(file);
    if (!stats.isFile()) return 'it is not a file';
    if (stats.size > MANIFEST_BYTES_MAX) return `it has more than ${MANIFEST_BYTES_MAX} bytes`;
    const read = readManifest(name, JSON.parse(decodeText(readFileSync(file), 'the manifest')) as Json);
    if (read.type === 'manifest') return { ...read.manifest, directory };
    return read.faults
      .map(({ field, value, allowed, message }) => `${field} ${JSON.stringify(value)}: ${message}; allowed: ${allowed}`)
      .join('; ');
  } catch (error) {
    return messageOf(error);
  }
}

export interface Program extends ProgramManifest {
  readonly directory: string;
}

/** Builds the child process, which gets one line of JSON on stdin. Returns an error message for invalid options. */
export function programWorkOf(
  spec: AttemptSpec,
  { words, user, kind, directory }: Program,
  nodeEnvironment: Readonly<Record<string, string>>,
  kept: KeptOutput | null,
): ChildWork | string {
  const { execution, run, job, attempt, fence, scheduledAtMs, executor, graceMs, outputBytesMax } = spec;
  const read = readByTable(executor, kind, spec.config);
  if (read.type === 'faults') return formatOptionErrors(executor, read.faults, spec.masked);
  const { timeout: timeoutMs, mem_limit: memoryBytesMax, payload, ...own } = read.options as ProgramValues;
  const options = Object.fromEntries(Object.entries(own).filter(([, value]) => value !== null && value !== ''));
  const scheduledAt = scheduledAtMs === null ? null : writeInstant(scheduledAtMs);
  const start = {
    job,
    run,
    execution,
    attempt,
    fence,
    scheduled_at: scheduledAt,
    schedule_key: spec.scheduleKey,
    ...attributesOf(spec),
    options,
    payload,
  };
  const inherited = user === '' ? nodeEnvironment : withoutUser(nodeEnvironment);
  return {
    ...{ execution, outputBytesMax, kept },
    isTriedAgain: spec.isTriedAgain === true,
    endsBackground: spec.endsBackground === true,
    waitsForOutput: spec.waitsForOutput === true,
    hasMessages: true,
    ...(spec.masked === undefined ? {} : { masked: spec.masked }),
    command: {
      ...{ words, user, directory, timeoutMs, memoryBytesMax, graceMs },
      interpreter: null,
      isPipefail: false,
      processesMax: JOB_DEFAULTS.processes,
      environment: { ...inherited, ...attemptEnvironment(spec) },
      payload: Buffer.from(`${JSON.stringify(start)}\n`),
      // Keep stderr from interleaving with messages.
      isSplit: true,
    },
  };
}
