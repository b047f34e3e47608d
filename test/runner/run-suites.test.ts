import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import { importScript } from './script.ts';

const { runSuites } = await importScript('run-suites');
const { durationOf } = await importScript('suite-table');

const PASS = "echo '# pass 1'";

test('a second run reuses what has passed, but no failed, skipped or empty result', async () => {
  const skipped = `echo 'ok 1 - a # SKIP no root'; ${PASS}`;
  const { run } = await setup({ broken: `${PASS}; false`, good: PASS, skipped, empty: 'true' });
  await run();

  const { hasPassed, started, text } = await run();

  assert.deepEqual([hasPassed, started], [false, 'broken skipped empty ']);
  assert.match(text, /\| suite +\| 0 +\| 1 +\| 3 +\| 0 .*\n\| total /);
});

test('a passed item runs again on request, and when its key has changed', async () => {
  const { run } = await setup({ good: PASS });
  await run();

  const runs = [await run(), await run({ isRerun: true }), await run({ keysOf: () => ['other'] })];

  assert.deepEqual(
    runs.map(({ started }) => started),
    ['', 'good ', 'good '],
  );
  assert.ok(runs.every(({ hasPassed }) => hasPassed));
});

test('an item fails if its files change while it runs, its prerequisites are missing, or it hangs', async () => {
  const { run, items } = await setup({ good: PASS });
  const keys = ['before', 'after'];

  const changed = await run({ keysOf: () => [keys.shift()] });
  const unprepared = await run({ prepare: () => Promise.reject(new Error('no such package')) });
  const hung = await run({ items: [{ ...items[0], command: 'sleep 600', minutesMax: 0.005 }] });

  assert.match(changed.text, /FAIL .*its files changed/);
  assert.match(unprepared.text, /FAIL .*no such package/);
  assert.match(hung.text, /FAIL .*not finished/);
});

for (const signal of ['SIGINT', 'SIGKILL'] as const) {
  test(`${signal} loses only the running item, and ends its detached processes`, async () => {
    const slow = `test -e pid || { setsid sh -c 'echo $$ >new; mv new pid; exec sleep 600' & wait; }; ${PASS}`;
    const { run, items, folder } = await setup({ first: PASS, slow, last: PASS });
    const program = `
      import { importScript } from '${new URL('./script.js', import.meta.url)}';
      const { runSuites } = await importScript('run-suites');
      const stop = new AbortController();
      process.on('SIGINT', () => stop.abort());
      await runSuites({ ...${JSON.stringify({ items, folder })}, keysOf: ${keysOf}, signal: stop.signal });`;
    const runner = spawn(process.execPath, ['--input-type=module', '--eval', program], { stdio: 'ignore' });
    await until('the slow item runs', async () => existsSync(`${folder}/pid`) || undefined);
    const pid = readFileSync(`${folder}/pid`, 'utf8').trim();

    runner.kill(signal);

    await until('its process has ended', async () => !existsSync(`/proc/${pid}/cwd`) || undefined);
    await until('the runner has exited', async () => runner.exitCode ?? runner.signalCode ?? undefined);
    const { hasPassed, started } = await run();
    assert.deepEqual([hasPassed, started], [true, 'slow last ']);
  });
}

test('wall time counts parallel items once, and omits the pause before a resumed run', () => {
  const during = (from: number, to: number) => ({ startedMs: from * 1_000, endedMs: to * 1_000 });

  assert.equal(durationOf([during(900, 905), during(0, 50), during(10, 20), during(40, 60)]), '1 min 5 s');
});

function keysOf(items: readonly unknown[]): string[] {
  return items.map(() => 'key');
}

async function setup(commands: Readonly<Record<string, string>>) {
  const folder = await temporaryDirectory();
  const items = Object.entries(commands).map(([name, command]) => ({
    suite: 'suite',
    name,
    command: `cd ${folder}; printf '${name} ' >>started; ${command}`,
    isTap: true,
    lane: 'alone',
  }));
  const run = async (options = {}) => {
    const lines: string[] = [];
    const print = (line: string) => lines.push(line);
    writeFileSync(`${folder}/started`, '');
    const hasPassed = await runSuites({ items, keysOf, folder, print, ...options });
    return { hasPassed, text: lines.join('\n'), started: readFileSync(`${folder}/started`, 'utf8') };
  };
  return { run, items, folder };
}
