import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Job } from '../../../src/jobs/job.ts';
import { adviseOnCommand } from '../../../src/jobs/shell/advice.ts';
import { test } from '../../helpers/slow.ts';
import { HEALTHY_PROGRAMS, MAINTENANCE_SCRIPTS } from './maintenance-scripts.ts';
import { NEEDS_SHELLS, pathOf, shellJob } from './stand-ins.ts';

function installPrograms(bin: string): void {
  for (const name of 'bash dash cat cp diff grep gzip ls mkdir mv rm sort tail xargs'.split(' '))
    symlinkSync(pathOf(name), join(bin, name));
  for (const [names, script] of Object.entries(HEALTHY_PROGRAMS))
    for (const name of names.split(' '))
      writeFileSync(join(bin, name), `#!/bin/sh\necho "$*" >> "$HOME/${name}.calls"\n${script}`, { mode: 0o755 });
}

/** Returns the status, output and files after each of three runs in one folder. */
function runHealthyDays(bin: string, { executorConfig, pipefail }: Job) {
  const command = String(executorConfig?.['command']);
  const cwd = mkdtempSync(join(bin, 'run-'));
  for (const folder of ['site', 'inbox']) mkdirSync(join(cwd, folder));
  return ['first', 'idle', 'busy'].map((DAY) => {
    if (DAY === 'busy') writeFileSync(join(cwd, 'inbox', 'orders.csv'), 'rows');
    const { status, stdout } = spawnSync(
      pipefail || command.startsWith('#!') ? 'bash' : 'dash',
      [...(pipefail ? ['-o', 'pipefail'] : []), '-c', command],
      { cwd, env: { PATH: bin, HOME: cwd, DAY }, encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] },
    );
    const names = readdirSync(cwd, { recursive: true, encoding: 'utf8' }).sort();
    const files = names.map((name) => [name, statSync(join(cwd, name)).isFile() && readFileSync(join(cwd, name))]);
    return { status, stdout, files };
  });
}

for (const defaults of [2026, 2027] as const)
  test(`no suggestion changes a healthy run of a maintenance script (${defaults})`, {
    slow: true,
    ...NEEDS_SHELLS,
  }, (context) => {
    const bin = mkdtempSync(join(tmpdir(), 'carillon-maintenance-'));
    context.after(() => rmSync(bin, { recursive: true }));
    installPrograms(bin);
    const [kept, changed]: [string[], string[]] = [[], []];

    for (const [name, script] of Object.entries(MAINTENANCE_SCRIPTS)) {
      const job = shellJob(script, defaults);
      const suggested = adviseOnCommand(job)?.suggested;
      if (suggested === undefined) continue;
      const before = runHealthyDays(bin, job);
      assert.deepEqual(
        before.map(({ status }) => status),
        [0, 0, 0],
        name,
      );
      (isDeepStrictEqual(runHealthyDays(bin, shellJob(suggested, defaults)), before) ? kept : changed).push(name);
    }

    assert.deepEqual(changed, []);
    assert.deepEqual(kept, ['dump and upload', 'cold backup', 'all databases']);
  });
