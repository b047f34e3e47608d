// Builds the wheel of the Python library, with its build backend from PyPI. It honours SOURCE_DATE_EPOCH.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const LIBRARY = fileURLToPath(new URL('../clients/python', import.meta.url));

/** Returns the path of the wheel in the folder `output`. */
export function makeWheel(output) {
  const scratch = mkdtempSync(join(tmpdir(), 'carillon-wheel-'));
  const run = (program, ...args) => execFileSync(program, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  try {
    run('python3', '-m', 'venv', join(scratch, 'venv'));
    // The wheel only contains source files, so Debian's older Python can build it.
    const flags = ['--disable-pip-version-check', '--no-deps', '--ignore-requires-python'];
    run(join(scratch, 'venv/bin/pip'), 'wheel', ...flags, '--wheel-dir', join(scratch, 'wheels'), LIBRARY);
    const [name] = readdirSync(join(scratch, 'wheels'));
    cpSync(join(scratch, 'wheels', name), join(output, name));
    return join(output, name);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}
