/** Prints progress to stderr: a single updating line on a terminal, otherwise one line per step. */
import { appendFileSync } from 'node:fs';
import type { Figure } from './figure.ts';
import { writeLine } from './report.ts';

export interface Progress {
  /** Starts a new step. */
  step(text: string): void;
  /** Updates the current step. Shown only on a terminal. */
  detail(text: string): void;
  /** Prints a partial result on a line of its own. */
  result(figure: Figure): void;
  /** Clears the progress line. */
  done(): void;
}

/** Results are also appended to `resultsFile`, so that they survive a crash. */
export function createProgress(stream: NodeJS.WriteStream, resultsFile?: string): Progress {
  let step = '';
  const startedAtMs = performance.now();
  const seconds = () => `${Math.round((performance.now() - startedAtMs) / 1_000)}s`.padStart(5);
  const show = (text: string) => {
    const line = `${seconds()}  ${text}`.slice(0, (stream.columns ?? 120) - 1);
    stream.write(`\r${CLEAR_LINE}${line}`);
  };
  return {
    step(text) {
      step = text;
      if (stream.isTTY) show(step);
      else stream.write(`${seconds()}  ${step}\n`);
    },
    detail(text) {
      if (stream.isTTY) show(`${step}: ${text}`);
    },
    result(figure) {
      stream.write(`${stream.isTTY ? `\r${CLEAR_LINE}` : ''}${seconds()}    ${writeLine(figure)}\n`);
      if (resultsFile !== undefined)
        appendFileSync(resultsFile, `${new Date().toISOString()} ${figure.benchmark}: ${writeLine(figure)}\n`);
    },
    done() {
      if (stream.isTTY) stream.write(`\r${CLEAR_LINE}`);
    },
  };
}

export const silentProgress: Progress = { step() {}, detail() {}, result() {}, done() {} };

const CLEAR_LINE = '\u001b[K';
