import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';

const moduleUrl = (path: string): string => JSON.stringify(new URL(`../../src/${path}.js`, import.meta.url));

/** Runs the statement while the process waits for a native call before it exits with code 4. */
function runWhileExiting(statement: string) {
  const script = `
    import { CodedError } from ${moduleUrl('base/errors')};
    import { exitWithCode, trackNativeWork } from ${moduleUrl('base/process/system-native-work')};
    trackNativeWork(new Promise((resolve) => setImmediate(() => { setTimeout(resolve, 20); ${statement}; })));
    exitWithCode(4);`;
  return spawnSync(process.execPath, ['--input-type=module', '--eval', script], { encoding: 'utf8' });
}

test('a read that the storage refuses during an exit does not change the exit code', () => {
  const refusal = "new CodedError('stopped', 'storage is closed')";
  for (const statement of [`throw ${refusal}`, `Promise.reject(${refusal})`]) {
    const { status, stderr } = runWhileExiting(statement);

    assert.deepEqual({ status, stderr }, { status: 4, stderr: '' });
  }
});

test('any other error during an exit is printed, and does not change the exit code', () => {
  const { status, stderr } = runWhileExiting("throw new Error('a bug')");

  assert.equal(status, 4);
  assert.match(stderr, /a bug/);
});
