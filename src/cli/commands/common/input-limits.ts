/** The limit for each kind of input that a command reads whole. They keep it within about 1.5 GB of memory. */
import { CodedError } from '../../../base/errors.ts';

export interface InputLimit {
  /** Follows "the limit for" in a refusal. */
  readonly name: string;
  readonly mebibytes: number;
  /** A parser needs far more memory for each line and value than for each byte. */
  readonly lines?: number;
  /** Counted as commas and opening brackets, because JSON can have any number of values on one line. */
  readonly values?: number;
  readonly advice?: string;
}

export const INPUT_LIMITS = {
  credential: { name: 'a token, key or secret', mebibytes: 1 },
  payload: { name: 'a payload file', mebibytes: 8 },
  runs: { name: 'a list of runs', mebibytes: 16, lines: 1_000_000, values: 2_000_000 },
  schedules: { name: 'a list of queue schedules', mebibytes: 192, lines: 2_000_000, values: 8_000_000 },
  jobs: { name: 'all job files of a command', mebibytes: 128, lines: 5_000_000, values: 8_000_000 },
  yaml: {
    name: 'one YAML file',
    mebibytes: 32,
    lines: 500_000,
    values: 500_000,
    advice: ': split it into several files',
  },
  plan: { name: 'a saved plan', mebibytes: 256, values: 16_000_000 },
  calendar: { name: 'a calendar', mebibytes: 32, lines: 1_000_000, values: 5_000_000 },
  crontab: { name: 'a crontab', mebibytes: 8, lines: 100_000 },
} as const satisfies Readonly<Record<string, InputLimit>>;

export type InputKind = keyof typeof INPUT_LIMITS;

/** Planning or saving a job takes a few kilobytes, however short its definition is. */
export const JOBS_MAX = 200_000;

export function requireJobCount(count: number, subject: string): void {
  if (count > JOBS_MAX) throw tooLarge(subject, `${JOBS_MAX.toLocaleString('en-US')} jobs`, INPUT_LIMITS.jobs);
}

function tooLarge(subject: string, exceeded: string, { name, advice = '' }: InputLimit): CodedError {
  return new CodedError('too-large', `${subject} exceeds the limit of ${exceeded} for ${name}${advice}`);
}

const [LINE_FEED, CARRIAGE_RETURN, COMMA, BRACKET, BRACE] = [0x0a, 0x0d, 0x2c, 0x5b, 0x7b];

/** Measures input while it arrives. */
export class InputMeter {
  readonly #limit: InputLimit;
  readonly #countByByte = new Uint32Array(256);
  #bytes = 0;

  constructor(kind: InputKind) {
    this.#limit = INPUT_LIMITS[kind];
  }

  /** Like `add`, but throws `too-large`. */
  require(chunk: Uint8Array, subject: string): void {
    const exceeded = this.add(chunk);
    if (exceeded !== undefined) throw tooLarge(subject, exceeded, this.#limit);
  }

  /** Returns the limit that the input so far exceeds, such as `8 MiB`. */
  add(chunk: Uint8Array): string | undefined {
    const { mebibytes, lines = Infinity, values = Infinity } = this.#limit;
    this.#bytes += chunk.length;
    if (this.#bytes > mebibytes * 2 ** 20) return `${mebibytes} MiB`;
    const counts = this.#countByByte;
    const countOf = (byte: number): number => counts[byte] ?? 0;
    for (let index = 0; index < chunk.length; index += 1) {
      const byte = chunk[index] ?? 0;
      counts[byte] = (counts[byte] ?? 0) + 1;
    }
    if (Math.max(countOf(LINE_FEED), countOf(CARRIAGE_RETURN)) > lines) return `${lines.toLocaleString('en-US')} lines`;
    if (countOf(COMMA) + countOf(BRACKET) + countOf(BRACE) > values) return `${values.toLocaleString('en-US')} values`;
    return undefined;
  }
}
