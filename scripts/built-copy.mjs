// A copy of the built project, in which a mistake may be planted and tests run. All that tests only read is linked.
import { spawn } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const COPIED = ['dist', 'scripts'];
const LEFT_OUT = ['.git', '.build'];

export class BuiltCopy {
  #folder;
  #number;
  #running = new Set();

  /** Copies that run tests side by side need numbers of their own, from which tests take their ports. */
  constructor(root, number) {
    this.#number = number;
    // Inside the project, where git and the linter ignore it.
    this.#folder = join(root, '.build', 'mutants', `${process.pid}-${number}`);
    mkdirSync(this.#folder, { recursive: true });
    for (const name of readdirSync(root)) {
      if (COPIED.includes(name)) cpSync(join(root, name), join(this.#folder, name), { recursive: true });
      else if (!LEFT_OUT.includes(name)) symlinkSync(join(root, name), join(this.#folder, name));
    }
  }

  /** Has `file` with the mistake in it while `work` lasts. */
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

  /** With `coverage` it also tells which code ran: for each built file the ranges that V8 counted. */
  async run(test, { msMax, coverage = false }) {
    const beganMs = performance.now();
    const counts = join(this.#folder, 'coverage');
    const env = { ...process.env, CARILLON_TEST_SIZE: 'quick', CARILLON_TEST_GROUP: String(this.#number) };
    const file = join(this.#folder, 'dist', 'test', `${test}.test.js`);
    const child = spawn(process.execPath, ['--test-reporter=tap', file], {
      cwd: this.#folder,
      env: coverage ? { ...env, NODE_V8_COVERAGE: counts } : env,
      stdio: 'ignore',
      // The processes that a test starts end with it.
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
    const ranges = coverage ? this.#rangesIn(counts) : undefined;
    return { end, ms: performance.now() - beganMs, ranges };
  }

  remove() {
    this.#running.forEach(kill);
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #rangesIn(counts) {
    const ranges = new Map();
    // A process that was killed leaves none.
    if (!existsSync(counts)) return ranges;
    const dist = join(this.#folder, 'dist/');
    for (const name of readdirSync(counts)) {
      for (const { url, functions } of scriptsIn(join(counts, name))) {
        const path = url.startsWith('file:') ? fileURLToPath(url) : '';
        if (!path.startsWith(`${dist}src/`)) continue;
        const file = path.slice(dist.length);
        // A list for each process or thread that had loaded the file.
        ranges.set(file, [...(ranges.get(file) ?? []), functions.flatMap((one) => one.ranges)]);
      }
    }
    rmSync(counts, { recursive: true });
    return ranges;
  }
}

function scriptsIn(file) {
  try {
    return JSON.parse(readFileSync(file, 'utf8')).result;
  } catch {
    // A process that the test had started was killed while it wrote its counts.
    return [];
  }
}

function kill(child) {
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch {
    // It has ended meanwhile.
  }
}
