// Runs long suites one after another. Each result is saved at once, so that an interrupted run can be resumed.
import { spawnSync } from 'node:child_process';
import {
  appendFileSync,
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { installConda, installDebian } from '../prerequisites.mjs';

/** Runs the named suites, except those that have already passed on this `source`. Returns whether all have passed. */
export function runSuites({ suites, names, folder, source, isRerun = false, print = console.log }) {
  mkdirSync(folder, { recursive: true });
  const resultOf = (name) => {
    const file = `${folder}/${name}.json`;
    const result = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : undefined;
    return result?.source === source ? result : undefined;
  };
  if (isRerun) for (const name of names) rmSync(`${folder}/${name}.json`, { force: true });
  for (const name of names.filter((name) => !resultOf(name)?.hasPassed)) {
    const log = `${folder}/${name}.log`;
    print(`${name}: running, with output in ${log}`);
    const startedMs = performance.now();
    const hasPassed = runSuite(suites[name], log);
    const seconds = Math.round((performance.now() - startedMs) / 1000);
    const output = readFileSync(log, 'utf8');
    const tests = output.match(/^\d+ passed, \d+ failed.*$/gm)?.at(-1) ?? '';
    writeFileSync(`${folder}/${name}.json`, JSON.stringify({ source, hasPassed, seconds, tests }));
    if (!hasPassed) print([`${name}: failed`, ...output.trimEnd().split('\n').slice(-20)].join('\n    '));
  }
  print(`\n${tableOf(Object.keys(suites).map((name) => [name, ...cellsOf(resultOf(name))]))}`);
  return names.every((name) => resultOf(name).hasPassed);
}

function runSuite({ command, debian = [], conda = {} }, log) {
  const file = openSync(log, 'w');
  try {
    installDebian(debian);
    // With CI set, a skipped test fails its suite.
    const env = { ...process.env, CI: 'true', PATH: [process.env.PATH, ...installConda(conda)].join(':') };
    return spawnSync('bash', ['-c', command], { env, stdio: ['ignore', file, file] }).status === 0;
  } catch (error) {
    appendFileSync(file, `cannot install the suite's prerequisites: ${error.message}\n`);
    return false;
  } finally {
    closeSync(file);
  }
}

function cellsOf(result) {
  if (result === undefined) return ['not run', '', ''];
  const { hasPassed, seconds, tests } = result;
  return [hasPassed ? 'passed' : 'FAILED', `${Math.floor(seconds / 60)} min ${seconds % 60} s`, tests];
}

/** In Markdown, for release notes and reviews. */
function tableOf(rows) {
  const header = ['Suite', 'Result', 'Time', 'Tests'];
  const widths = header.map((title, column) => Math.max(title.length, ...rows.map((row) => row[column].length)));
  const lineOf = (row) => `| ${row.map((cell, column) => cell.padEnd(widths[column])).join(' | ')} |`;
  return [header, widths.map((width) => '-'.repeat(width)), ...rows].map(lineOf).join('\n');
}
