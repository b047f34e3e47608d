// Prints the result of each test process and a summary, and decides whether the run has passed.
import { basename, dirname } from 'node:path';
import { failureExcerpt, readTap } from './tap.mjs';

export class Report {
  #groupCount;
  #isStrict;
  #print;
  #results = [];

  /** With `isStrict`, a skip fails the run. */
  constructor({ groupCount, isStrict, print = console.log }) {
    this.#groupCount = String(groupCount);
    this.#isStrict = isStrict;
    this.#print = print;
  }

  /** `error` says how the process ended, unless it exited with status 0. */
  add({ group, output, error, ms }) {
    const tap = readTap(output);
    const isEmpty = tap.passed + tap.failed + tap.skips.length === 0;
    const problem = error ?? (isEmpty ? 'no tests ran' : undefined);
    const failed = Math.max(tap.failed, problem === undefined ? 0 : 1);
    const title = titleOf(group);
    this.#results.push({ ...tap, failed, title, place: group.length === 1 ? title : `${dirname(group[0])}/` });
    const progress = `[${String(this.#results.length).padStart(this.#groupCount.length)}/${this.#groupCount}]`;
    const time = `${(ms / 1000).toFixed(1)} s`;
    if (failed === 0) this.#print(`${progress} ok   ${title}  ${tap.passed} tests, ${time}`);
    else this.#print(`${progress} FAIL ${title}  ${problem ?? `${failed} tests`}, ${time}\n${failureExcerpt(output)}`);
  }

  /** Prints the summary, and returns whether the run has passed. */
  finish() {
    const results = this.#results;
    const skips = results.flatMap(({ place, skips }) => skips.map((skip) => ({ ...skip, place })));
    const [unexpected, allowed] = this.#isStrict ? [skips, []] : [[], skips];
    const describe = ({ place, title, reason }) => `${place}: ${title} (${reason})`;
    const sections = {
      'Expected failures': results.flatMap(({ expectedFailures }) => expectedFailures),
      Skipped: allowed.map(describe),
      'Skipped unexpectedly, which counts as failed': unexpected.map(describe),
      Failed: results.filter(({ failed }) => failed > 0).map(({ title }) => title),
    };
    for (const [heading, lines] of Object.entries(sections))
      if (lines.length > 0) this.#print([`\n${heading}:`, ...lines].join('\n  '));
    const sum = (key) => results.reduce((total, result) => total + result[key], 0);
    const failed = sum('failed') + unexpected.length;
    this.#print(`\n${sum('passed')} passed, ${failed} failed, ${allowed.length} skipped`);
    return failed === 0;
  }
}

function titleOf(group) {
  return group.length === 1 ? group[0] : `${group[0]} to ${basename(group.at(-1))} (${group.length} files)`;
}
