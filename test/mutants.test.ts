import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { projectRoot } from './helpers/project-root.ts';

/** A project whose tests miss the boundary case, and would pass with a higher limit. */
const PROJECT = {
  'src/limit.ts': `interface Load { readonly count: number }

const MAX = 3;
export function isFull({ count }: Load): boolean {
  return count >= MAX;
}

const CALLS_PER_TURN = 200;
export function tell(log: { info(text: string, fields: object): void }, call: number, pause: () => void): void {
  log.info('called', { call });
  if (call % CALLS_PER_TURN === 0) pause();
}
`,
  'src/main.ts': `import { isFull } from './limit.ts';
export const opens = (count: number): boolean => !isFull({ count });
`,
  'test/far.test.ts': `import { opens } from '../src/main.ts';
if (!opens(0)) throw new Error('closed');
`,
  'test/limit.test.ts': `import { isFull } from '../src/limit.ts';
if (isFull({ count: 1 }) || !isFull({ count: 4 })) throw new Error('wrong');
`,
};

let folder = '';
before(() => {
  folder = mkdtempSync(join(tmpdir(), 'carillon-mutants-'));
  for (const file of ['tsconfig.json', 'test/tsconfig.json', 'package.json', 'scripts'])
    cpSync(join(projectRoot(), file), join(folder, file), { recursive: true });
  symlinkSync(join(projectRoot(), 'node_modules'), join(folder, 'node_modules'));
  mkdirSync(join(folder, 'src'));
  for (const [file, text] of Object.entries(PROJECT)) writeFileSync(join(folder, file), text);
  execFileSync(process.execPath, [join(folder, 'scripts/build.mjs')]);
});
after(() => rmSync(folder, { recursive: true }));

function run(script: string, ...args: readonly string[]) {
  return spawnSync(process.execPath, [join(folder, 'scripts', script), ...args], { encoding: 'utf8' });
}

function runMutants(...args: readonly string[]) {
  const main = join(projectRoot(), 'dist/test/mutants/main.js');
  return spawnSync(process.execPath, [main, ...args], { cwd: folder, encoding: 'utf8' });
}

test('the tests affected by a source file are listed, most direct importers first', () => {
  assert.equal(run('affected.mjs', 'src/limit.ts').stdout, 'limit\nfar\n');
  assert.equal(run('affected.mjs', 'src/main.ts').stdout, 'far\n');
});

test('surviving mutants are listed by line, logging is not mutated, and the build is left unchanged', () => {
  const built = readFileSync(join(folder, 'dist/src/limit.js'), 'utf8');

  const { status, stdout } = runMutants('src/limit.ts', '--jobs', '1');

  const [summary = '', list = ''] = stdout.split('\nSurvived:\n');
  assert.match(summary, /^1 of 3 mutants were killed/m);
  assert.deepEqual(list.trimEnd().split('\n').sort(), [
    '  src/limit.ts:3  constant changed: `3` → `4`  (covered by 2 test files)',
    '  src/limit.ts:5  boundary moved: `>=` → `>`  (covered by 2 test files)',
  ]);
  assert.equal(status, 1);
  assert.equal(readFileSync(join(folder, 'dist/src/limit.js'), 'utf8'), built);
  assert.deepEqual(readdirSync(join(folder, '.build/mutants')), []);
});

test('mutation testing rejects an unknown source file', () => {
  const { status, stderr } = runMutants('src/limits.ts');

  assert.equal(status, 2);
  assert.match(stderr, /'src\/limits.ts' is not a source file/);
});

test('mutation testing rejects an unknown commit or bug, an invalid number, and an option of another mode', () => {
  for (const [args, message] of [
    ['--since typo', /--since is 'typo'; expected a commit/],
    ['--planted typo', /unknown bug typo/],
    ['--simulator --only typo', /no bug's name contains 'typo'/],
    ['--simulator --jobs 0', /--jobs is '0'; expected a positive integer/],
    ['--simulator --seed 2', /--seed does not apply to the simulator mode/],
  ] as const) {
    const { status, stderr } = runMutants(...args.split(' '));

    assert.equal(status, 2, args);
    assert.match(stderr, message);
  }
});

test('the sample can be limited to the lines added since a commit, and to conditions', () => {
  const git = (...args: string[]): string => execFileSync('git', args, { cwd: folder, encoding: 'utf8' }).trim();
  const treeWithout = (text: RegExp): string => {
    writeFileSync(join(folder, 'src/limit.ts'), PROJECT['src/limit.ts'].replace(text, ''));
    git('add', 'src');
    writeFileSync(join(folder, 'src/limit.ts'), PROJECT['src/limit.ts']);
    return git('write-tree');
  };
  const list = (...args: string[]) =>
    runMutants('--list', ...args)
      .stdout.match(/\d+ {2}[^:]+/g)
      ?.sort();
  git('init', '--quiet');

  assert.deepEqual(list('--since', treeWithout(/const MAX.*\n/)), ['3  constant changed']);
  assert.deepEqual(list('--since', treeWithout(/const MAX(.*\n){3}/), '--conditions'), [
    '5  boundary moved',
    '5  comparison reversed',
  ]);
});
