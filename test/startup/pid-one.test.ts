import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';

const MODULE_URL = new URL('../../src/startup/pid-one.js', import.meta.url).href;

/** Creates orphan processes, waits until they are reaped, and then expects a signal through PID 1. */
const PROGRAM = `
  import { spawnSync } from 'node:child_process';
  import { readdirSync, readFileSync } from 'node:fs';
  import { execUnderInit } from '${MODULE_URL}';
  execUnderInit();
  if (process.pid === 1) process.exit(0);
  spawnSync('sh', ['-c', 'sleep 0.1 & sleep 0.1 &'], { stdio: 'ignore' });
  const nameOf = (pid) => { try { return readFileSync('/proc/' + pid + '/comm', 'utf8') } catch { return '' } };
  while (readdirSync('/proc').some((pid) => nameOf(pid) === 'sleep\\n')) await new Promise((resolve) => setTimeout(resolve, 10));
  process.on('SIGTERM', () => process.exit(7));
  process.kill(1, 'SIGTERM');
  setInterval(() => {}, 1_000);
`;

test('as PID 1, a node reaps zombies and handles signals', () => {
  const directory = mkdtempSync(join(tmpdir(), 'carillon-process-one-'));
  const file = join(directory, 'node.mjs');
  writeFileSync(file, PROGRAM);
  const container = ['--user', '--map-root-user', '--pid', '--fork', '--mount-proc', '--kill-child'];

  const { status, stderr } = spawnSync('unshare', [...container, process.execPath, file], {
    encoding: 'utf8',
    timeout: 60_000,
  });
  rmSync(directory, { recursive: true });

  assert.deepEqual([status, stderr], [7, '']);
});
