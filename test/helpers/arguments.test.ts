import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const TOOLS = [
  ['sim', '../sim/main.js'],
  ['test:mutants', '../mutants/main.js'],
  ['chaos', '../chaos/main.js'],
  ['bench', '../../bench/main.js'],
] as const;

for (const [name, file] of TOOLS) {
  test(`npm run ${name} prints its usage for --help, and a one-line error for an unknown option`, () => {
    const run = (option: string) =>
      spawnSync(process.execPath, [fileURLToPath(new URL(file, import.meta.url)), option], { encoding: 'utf8' });
    const usage = `npm run ${name} -- \\[.*`;

    const help = run('--help');
    const wrong = run('--bogus');

    assert.deepEqual([help.status, help.stderr, wrong.status, wrong.stdout], [0, '', 2, '']);
    assert.match(help.stdout, new RegExp(`^${usage}\n$`));
    assert.match(wrong.stderr, new RegExp(`^${name}: Unknown option '--bogus'; ${usage}\n$`));
  });
}
