import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, statSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { read } from './site.ts';

test('the manual is rebuilt after a change to a file that it shows, but not after one to the source', async () => {
  const folder = await temporaryDirectory();
  for (const path of ['package.json', 'scripts', 'web/manual', 'web/styles', 'web/bell.svg'])
    cpSync(join(projectRoot(), path), join(folder, path), { recursive: true });
  symlinkSync(join(projectRoot(), 'node_modules'), join(folder, 'node_modules'));
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  };
  const build = (): Buffer => execFileSync(process.execPath, [join(folder, 'scripts/build-manual.mjs')]);
  const page = join(folder, 'web/dist/manual/project/examples/job.sh.html');
  write(
    'docs/README.md',
    '# Manual\r\n\r\n| | Page |\r\n| --- | --- |\r\n| **Start** | [Example](../examples/job.sh) |',
  );
  write('docs/reference/README.md', '# Reference');
  write('examples/job.sh', 'first');
  build();
  utimesSync(page, 0, 0);

  for (const path of ['src/jobs/job.ts', 'web/main.tsx']) write(path, 'export {};');
  build();
  assert.equal(statSync(page).mtimeMs, 0);

  write('examples/job.sh', 'second <b>');
  build();
  assert.match(readFileSync(page, 'utf8'), /second &lt;b&gt;/);
});

test("the image's build context has every file that the manual shows", () => {
  const included = (readFileSync(join(projectRoot(), '.dockerignore'), 'utf8').match(/(?<=^!).+/gm) ?? [])
    .map((rule) => rule.replaceAll('.', '\\.').replace(/\*\*\/|\*/g, (stars) => (stars === '*' ? '[^/]*' : '(.*/)?')))
    .map((pattern) => new RegExp(`^${pattern}(/|$)`));
  const [, ...sources] = read('built').split('\n');

  const files = sources.filter((path) => statSync(join(projectRoot(), path)).isFile());

  assert.ok(files.includes('CHANGELOG.md'));
  assert.deepEqual(
    files.filter((file) => !included.some((pattern) => pattern.test(file))),
    [],
  );
});
