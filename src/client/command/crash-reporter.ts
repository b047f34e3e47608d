/** Calls the hook of `--on-crash`, for the failures that no code in a handler's process can report. */
import { setTimeout } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { attributesOf } from '../../jobs/runs/run-attributes.ts';
import { describeError } from '../work/describe-error.ts';
import type { AttemptSpec } from '../work/port.ts';
import type { CrashError, CrashHook } from './definition.ts';
import { findLoader, LOADER_ADVICE, mayNeedLoader } from './development.ts';

/** Further crashes are only logged. */
const PENDING_MAX = 1_000;
const EXIT_MS = 5_000;

export class CrashReporter {
  readonly #note: (text: string) => void;
  readonly #pending = new Set<Promise<unknown>>();
  #hook: CrashHook | undefined;

  constructor(note: (text: string) => void) {
    this.#note = note;
  }

  async load(path: string): Promise<void> {
    const loader = findLoader(path);
    if (loader !== undefined) await import(loader);
    const module = await import(pathToFileURL(path).href).catch((error: unknown) => {
      const advice = loader === undefined && mayNeedLoader(path, error) ? `\n${LOADER_ADVICE}` : '';
      throw new Error(`cannot load ${path}: ${describeError(error)}${advice}`);
    });
    this.#hook = module.default?.default ?? module.default;
    if (typeof this.#hook !== 'function')
      throw new Error(`--on-crash: the default export of ${path} must be a function`);
  }

  readonly report = (error: CrashError, spec: AttemptSpec): void => {
    const { run, job, execution, attempt, headers = {} } = spec;
    const hook = this.#hook;
    this.#note(`attempt ${attempt} of run ${run} of ${job}: ${error.message}`);
    if (hook === undefined) return;
    if (this.#pending.size >= PENDING_MAX) return this.#note(`--on-crash skipped: ${PENDING_MAX} calls are pending`);
    const [payload, isLastAttempt] = [spec.input ?? undefined, spec.last_attempt === true];
    const call: Promise<unknown> = Promise.resolve()
      .then(() => hook(error, { run, job, ...attributesOf(spec), execution, attempt, headers, payload, isLastAttempt }))
      .catch((failure: unknown) => this.#note(`--on-crash failed: ${describeError(failure)}`))
      .finally(() => this.#pending.delete(call));
    this.#pending.add(call);
  };

  async close(): Promise<void> {
    await Promise.race([Promise.all(this.#pending), setTimeout(EXIT_MS)]);
    if (this.#pending.size > 0) this.#note(`--on-crash did not finish within ${EXIT_MS / 1_000} s`);
  }
}
