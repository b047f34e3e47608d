import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { importScript } from './script.ts';

const { ResultKeys } = await importScript('result-keys');

const ITEM = { command: 'node dist/test/a/one.test.js', env: { SIZE: 'all' } };
const CODE = {
  '.gitignore': 'dist/\n',
  'test/a/one.test.ts': `import '../helpers/help.ts'; new URL('./program.js'); join(projectRoot(), 'docs', 'read.md');`,
  'test/helpers/help.ts': `read(\`examples/used/\${name}.py\`); run('scripts/tool.mjs'); save({ name: 'deploy' });`,
  'scripts/tool.mjs': `import './part.mjs';`,
};
const USED = [
  'dist/src/main.js',
  'web/dist/index.html',
  'clients/go/client.go',
  'package-lock.json',
  'test/a/program.ts',
  'test/a/fixture.json',
  'dist/test/helpers/help.js',
  'docs/read.md',
  'examples/used/job.py',
  'scripts/part.mjs',
];
const UNUSED = [
  'CHANGELOG.md',
  'nohup.out',
  'docs/other.md',
  'deploy/file',
  'test/a/two.test.ts',
  'test/chaos/main.ts',
];

test('a key changes with the product and the sources of its test, and with no other file', async () => {
  const { append, keyOf } = await setup();

  const relevant = [...Object.keys(CODE), ...USED, 'examples/used/new.py', ...UNUSED].filter((file) => {
    const before = keyOf(ITEM);
    append(file, '\n');
    return keyOf(ITEM) !== before;
  });

  assert.deepEqual(relevant, [...Object.keys(CODE), ...USED, 'examples/used/new.py']);
});

test('a key changes with the command and the environment', async () => {
  const { keyOf } = await setup();

  const items = [ITEM, { ...ITEM, env: { SIZE: 'long' } }, { ...ITEM, command: `${ITEM.command} 2` }];

  assert.equal(new Set([...items.map((item) => keyOf(item)), keyOf(ITEM, 'another Node')]).size, 4);
});

test('a commit changes only the key of a test that clones it, and only if it changes its files', async () => {
  const { append, commit, keyOf } = await setup();
  const keys = (): string[] => [keyOf(ITEM), keyOf({ ...ITEM, clonesHead: true })];
  commit();

  const changes = ['CHANGELOG.md', 'package-lock.json'].map((file) => {
    append(file, '\n');
    const before = keys();
    commit();
    return keys().map((key, index) => key !== before[index]);
  });

  assert.deepEqual(changes, [
    [false, false],
    [false, true],
  ]);
});

async function setup() {
  const root = await temporaryDirectory();
  const git = (...args: string[]) => execFileSync('git', args, { cwd: root, stdio: 'ignore' });
  const append = (file: string, text: string): void => {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    appendFileSync(join(root, file), text);
  };
  const commit = (): void => {
    git('add', '.');
    git('-c', 'user.name=test', '-c', 'user.email=test@example.org', 'commit', '--no-gpg-sign', '--message=change');
  };
  git('init');
  for (const [file, code] of Object.entries(CODE)) append(file, code);
  for (const file of [...USED, ...UNUSED]) append(file, '');
  const keyOf = (item: object, environment = ''): string => new ResultKeys(root, environment).of([item])[0];
  return { append, commit, keyOf };
}
