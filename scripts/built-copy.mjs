// A copy of the built project for running tests against mutations. Files that tests only read are symlinked.
import { spawn } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const COPIED = ['dist', 'scripts'];
const EXCLUDED = ['.git', '.build'];

export class BuiltCopy {
  #folder;
  #number;
  #running = new Set();

  /** Copies used in parallel need distinct numbers, from which tests derive their ports. */
  constructor(root, number) {
    this.#number = number;
    // Inside the project, where git and the linter ignore it.
    this.#folder = join(root, '.build', 'mutants', `${process.pid}-${number}`);
    mkdirSync(this.#folder, { recursive: true });
    for (const name of readdirSync(root)) {
      if (COPIED.includes(name)) cpSync(join(root, name), join(this.#folder, name), { recursive: true });
      else if (!EXCLUDED.includes(name)) symlinkSync(join(root, name), join(this.#folder, name));
    }
  }

  /** Applies a mutation to `file` for the duration of `work`. */
  async with(file, { start, end, text }, work) {
    const path = join(this.#folder, 'dist', file);
    const code = readFileSync(path, 'utf8');
    writeFileSync(path, code.slice(0, start) + text + code.slice(end));
    try {
      return await work();
    } finally {
      writeFileSync(path, code);
    }
  }

  /** Runs a test file. With `coverage`, also returns V8's coverage ranges for each built file. */
  async run(test, { msMax, coverage = false }) {
    const startedMs = performance.now();
    const coverageFolder = join(this.#folder, 'coverage');
    const env = {
      ...process.env,
      CARILLON_TEST_SIZE: 'quick',
      CARILLON_TEST_SLOW: '1',
      CARILLON_TEST_GROUP: String(this.#number),
    };
    const file = join(this.#folder, 'dist', 'test', `${test}.test.js`);
    const child = spawn(process.execPath, ['--test-reporter=tap', file], {
      cwd: this.#folder,
      env: coverage ? { ...env, NODE_V8_COVERAGE: coverageFolder } : env,
      stdio: 'ignore',
      // Use a process group, so that the test's children can be killed with it.
      detached: true,
    });
    this.#running.add(child);
    const end = await new Promise((resolve) => {
      const timer = setTimeout(() => {
        kill(child);
        resolve('late');
      }, msMax);
      child.on('exit', (code) => {
        clearTimeout(timer);
        resolve(code === 0 ? 'passed' : 'failed');
      });
    });
    this.#running.delete(child);
    const ranges = coverage ? this.#rangesIn(coverageFolder) : undefined;
    return { end, ms: performance.now() - startedMs, ranges };
  }

  remove() {
    this.#running.forEach(kill);
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #rangesIn(coverageFolder) {
    const ranges = new Map();
    // A killed process writes no coverage.
    if (!existsSync(coverageFolder)) return ranges;
    const dist = join(this.#folder, 'dist/');
    for (const name of readdirSync(coverageFolder)) {
      for (const { url, functions } of scriptsIn(join(coverageFolder, name))) {
        const path = url.startsWith('file:') ? fileURLToPath(url) : '';
        if (!path.startsWith(`${dist}src/`)) continue;
        const file = path.slice(dist.length);
        // A list for each process or thread that had loaded the file.
        ranges.set(file, [...(ranges.get(file) ?? []), functions.flatMap((entry) => entry.ranges)]);
      }
    }
    rmSync(coverageFolder, { recursive: true });
    return ranges;
  }
}

function scriptsIn(file) {
  try {
    return JSON.parse(readFileSync(file, 'utf8')).result;
  } catch {
    // A child process was killed while writing its coverage.
    return [];
  }
}

function kill(child) {
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch {
    // Already exited.
  }
}
