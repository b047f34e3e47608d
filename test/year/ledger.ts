/** Compares the work that is due with the lines, `<name> <time>`, that commands and handlers append to a file. */
import { readFileSync, statSync } from 'node:fs';

export class Ledger {
  readonly #file: string;
  readonly #expected = new Map<number, string[]>();
  #checkedBytes = 0;
  executions = 0;

  constructor(file: string) {
    this.#file = file;
  }

  expect(day: number, name: string, atMs?: number): void {
    this.#expected.set(day, [...(this.#expected.get(day) ?? []), entryOf(name, atMs)]);
  }

  get hasUnsettled(): boolean {
    return statSync(this.#file).size > this.#checkedBytes;
  }

  /** Returns the differences since the previous day. If there are none, the day is closed. */
  settle(day: number): readonly string[] {
    const text = readFileSync(this.#file).toString('latin1', this.#checkedBytes);
    const lines = text.split('\n').slice(0, -1);
    const missing = [...(this.#expected.get(day) ?? [])];
    const problems: string[] = [];
    for (const [name = '', time] of lines.map((line) => line.split(' '))) {
      const entry = entryOf(name, time ? Date.parse(time) : undefined);
      if (missing.includes(entry)) missing.splice(missing.indexOf(entry), 1);
      else problems.push(`${entry} ran twice, or was not due`);
    }
    problems.push(...missing.map((entry) => `${entry} did not run`));
    if (problems.length > 0) return problems;
    this.#checkedBytes += text.length;
    this.executions += lines.length;
    return [];
  }
}

function entryOf(name: string, atMs: number | undefined): string {
  return atMs === undefined ? name : `${name} ${new Date(atMs).toISOString()}`;
}
