import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';

const MODULE_URL = new URL('../../src/startup/system-memory-settings.js', import.meta.url).href;
const PROGRAM = `
  import { readFileSync } from 'node:fs';
  import { execWithMemorySettings } from '${MODULE_URL}';
  execWithMemorySettings();
  const { pid, execArgv, argv, env } = process;
  const atStart = readFileSync('/proc/self/environ', 'utf8');
  const inherited = env.GLIBC_TUNABLES ?? null;
  console.log(JSON.stringify({ pid, execArgv, args: argv.slice(2), isTuned: atStart.includes('arena_max=1'), inherited }));
`;

const directory = mkdtempSync(join(tmpdir(), 'carillon-memory-settings-'));
const file = join(directory, 'node.mjs');
writeFileSync(file, PROGRAM);
after(() => rmSync(directory, { recursive: true }));

function start(env = {}, extraFiles: 'pipe'[] = []) {
  const { pid, status, stdout, stderr } = spawnSync(process.execPath, ['--no-deprecation', file, 'server', 'a b'], {
    encoding: 'utf8',
    env,
    stdio: ['ignore', 'pipe', 'pipe', ...extraFiles],
  });
  assert.deepEqual([status, stderr], [0, '']);
  const { pid: reportedPid, args, ...settings } = JSON.parse(stdout);
  assert.deepEqual([reportedPid, args], [pid, ['server', 'a b']]);
  return settings;
}

const UNCHANGED = { execArgv: ['--no-deprecation'], isTuned: false, inherited: null };
const ARGS_WITH_HEAP_LIMIT = ['--max-semi-space-size=4', '--no-deprecation'];

test('a node applies its memory settings in the same process, and jobs do not inherit them', () => {
  assert.deepEqual(start(), { execArgv: ARGS_WITH_HEAP_LIMIT, isTuned: true, inherited: null });
});

test("malloc settings from the operator take precedence over the node's defaults", () => {
  const operatorTunables = 'glibc.malloc.arena_max=4';

  assert.deepEqual(start({ GLIBC_TUNABLES: operatorTunables }), {
    execArgv: ARGS_WITH_HEAP_LIMIT,
    isTuned: false,
    inherited: operatorTunables,
  });
  assert.deepEqual(start({ MALLOC_ARENA_MAX: '4' }), {
    execArgv: ARGS_WITH_HEAP_LIMIT,
    isTuned: false,
    inherited: null,
  });
});

test('a node does not apply its memory settings if the operator has set the V8 semi-space size', () => {
  assert.deepEqual(start({ NODE_OPTIONS: '--max-semi-space-size=32' }), UNCHANGED);
});

test('a node that was passed a file descriptor does not re-execute itself, because that would close the descriptor', () => {
  assert.deepEqual(start({}, ['pipe']), UNCHANGED);
});
