/**
 * Reads options from a job's `executor_config` and collects validation errors. The API and the executors use the same
 * reader, so they always agree. It also reads the options of output processors and notification channels.
 */
import type { ValidationError } from '../../base/errors.ts';
import { nearestName } from '../../base/text/nearest-name.ts';
import { parseStoredDuration } from '../schedule/time/duration.ts';
import type { Json } from '../values/field-types.ts';

export type ExecutorConfig = Readonly<Record<string, Json>>;

/** `keys` are the unknown options. `unused` are the known but unset ones, used to suggest a correct spelling. */
export interface IgnoredOptions {
  readonly keys: readonly string[];
  readonly unused: readonly string[];
}

export type OptionsRead<Options> =
  | {
      readonly type: 'options';
      readonly options: Options;
      readonly ignored: IgnoredOptions;
      readonly warnings: readonly string[];
    }
  | { readonly type: 'faults'; readonly faults: readonly ValidationError[] };

/** What the options belong to, such as an executor: its name for error messages, and the field that holds them. */
export interface OptionOwner {
  readonly name: string;
  readonly field: string;
}

export class OptionReader {
  readonly #owner: OptionOwner;
  readonly #config: ExecutorConfig;
  /** The keys that have been read. All other keys are reported as ignored. */
  readonly #readKeys = new Set<string>();
  /** The keys whose values need not be strings. */
  readonly #json = new Set<string>();
  readonly #errors: ValidationError[] = [];
  readonly #warnings: string[] = [];

  constructor(owner: string | OptionOwner, config: ExecutorConfig) {
    this.#owner = typeof owner === 'string' ? { name: `${owner} executor`, field: 'executor_config' } : owner;
    this.#config = config;
  }

  /** Returns the value verbatim, or '' if it is unset. */
  text(key: string): string {
    this.#readKeys.add(key);
    const value = Object.hasOwn(this.#config, key) ? this.#config[key] : undefined;
    return typeof value === 'string' ? value : '';
  }

  /** Like `text`, but reports an error if the value is missing or blank. */
  needed(key: string): string {
    const text = this.text(key);
    const value = this.#config[key];
    if (text.trim() !== '' || (value !== undefined && typeof value !== 'string')) return text;
    this.addError(key, 'a non-empty string', `the ${this.#owner.name} needs it`);
    return text;
  }

  /** Parses the trimmed value. Returns null if it is unset or invalid; an invalid value is reported with `message`. */
  parsed<Value>(
    key: string,
    parse: (text: string) => Value | undefined,
    allowed: string,
    message = 'cannot be read',
  ): Value | null {
    const text = this.text(key).trim();
    if (text === '') return null;
    const value = parse(text);
    if (value === undefined) this.addError(key, allowed, message);
    return value ?? null;
  }

  /** Returns any JSON value, or undefined if it is unset. */
  json(key: string): Json | undefined {
    this.#readKeys.add(key);
    this.#json.add(key);
    return Object.hasOwn(this.#config, key) ? this.#config[key] : undefined;
  }

  /** `shown` replaces a value that is too large to echo back. */
  addError(key: string, allowed: string, message: string, shown?: string): void {
    const value = shown ?? this.#config[key] ?? null;
    this.#errors.push({ field: `${this.#owner.field}.${key}`, value, allowed, message });
  }

  warn(message: string): void {
    this.#warnings.push(message);
  }

  /** Call this after reading all options. */
  result<Options>(options: Options): OptionsRead<Options> {
    const notText = Object.entries(this.#config).filter(
      ([key, value]) => typeof value !== 'string' && !this.#json.has(key),
    );
    for (const [key] of notText) this.addError(key, 'a string', 'is not a string');
    const keys = Object.keys(this.#config).filter((key) => !this.#readKeys.has(key));
    const unused = [...this.#readKeys].filter((key) => !Object.hasOwn(this.#config, key));
    if (this.#errors.length === 0)
      return { type: 'options', options, ignored: { keys, unused }, warnings: this.#warnings };
    return { type: 'faults', faults: [...this.#misspelt({ keys, unused }), ...this.#errors] };
  }

  /** Reports likely typos, which may explain why another option is missing. */
  #misspelt({ keys, unused }: IgnoredOptions): readonly ValidationError[] {
    const message = `is not an option of the ${this.#owner.name}`;
    return keys.slice(0, MISSPELT_MAX).flatMap((key) => {
      const allowed = nearestName(key, unused);
      return allowed === undefined
        ? []
        : [{ field: `${this.#owner.field}.${key}`, value: this.#config[key], allowed, message }];
    });
  }
}

const MISSPELT_MAX = 10;

/** Matches Go's `strconv.ParseBool`, which Dkron uses. */
export function parseGoBool(text: string): boolean | undefined {
  if (/^(1|t|T|true|TRUE|True)$/.test(text)) return true;
  return /^(0|f|F|false|FALSE|False)$/.test(text) ? false : undefined;
}

export const BOOLEAN_SYNTAX = 'true or false';

/** Returns milliseconds. As in Dkron, a bare number means seconds. */
export function secondsOrDuration(text: string): number | undefined {
  return /^[0-9.]+$/.test(text) ? Number(text) * 1_000 : parseStoredDuration(text);
}

/** Returns milliseconds, null for `0s` (no limit, as in Dkron), or undefined if the text is invalid. */
export function parseTimeLimit(text: string): number | null | undefined {
  const durationMs = parseStoredDuration(text);
  if (durationMs === undefined || durationMs < 0) return undefined;
  return durationMs === 0 ? null : durationMs;
}

export const DURATION_SYNTAX = 'a duration such as 90s or 1h30m, or 0s for no limit';
export const SIZE_SYNTAX = 'a size, such as 512MB (B, KB, MB, GB, TB)';
