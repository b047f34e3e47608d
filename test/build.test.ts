import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { temporaryDirectory } from './helpers/dev-node.ts';
import { projectRoot } from './helpers/project-root.ts';

test('a build recompiles only if the sources or their output have changed', () => {
  const folder = mkdtempSync(join(tmpdir(), 'carillon-build-'));
  after(() => rmSync(folder, { recursive: true }));
  for (const file of ['tsconfig.json', 'package.json', 'scripts'])
    cpSync(join(projectRoot(), file), join(folder, file), { recursive: true });
  symlinkSync(join(projectRoot(), 'node_modules'), join(folder, 'node_modules'));
  mkdirSync(join(folder, 'src'));
  const write = (file: string, value: string) =>
    writeFileSync(join(folder, file), `export const value = '${value}';\n`);
  const [main, other] = [join(folder, 'dist/src/main.js'), join(folder, 'dist/src/other.js')];
  /** Returns whether it compiled, which rewrites the stamp file. */
  const build = (): boolean => {
    const stamp = join(folder, 'dist/built');
    if (existsSync(stamp)) utimesSync(stamp, 0, 0);
    const { status, stderr } = spawnSync(process.execPath, [join(folder, 'scripts/build.mjs')], { encoding: 'utf8' });
    assert.equal(status, 0, stderr);
    const hasCompiled = statSync(stamp).mtimeMs > 0;
    assert.equal(stderr.startsWith('compiling Carillon'), hasCompiled, stderr);
    return hasCompiled;
  };
  write('src/main.ts', 'first');
  write('src/other.ts', 'other');

  assert.deepEqual([build(), build()], [true, false]);
  write('src/main.ts', 'second');
  utimesSync(other, 0, 0);
  assert.deepEqual([build(), build()], [true, false]);
  assert.equal(statSync(other).mtimeMs, 0);
  // A syntax error fails every build until it is fixed, even if the fix restores the last good source.
  write('src/main.ts', "'");
  for (const _ of [1, 2]) assert.notEqual(spawnSync(process.execPath, [join(folder, 'scripts/build.mjs')]).status, 0);
  write('src/main.ts', 'second');
  assert.equal(build(), true);
  assert.match(readFileSync(main, 'utf8'), /second/);
  // Overwrite the output, as `npm run dev` does.
  writeFileSync(main, 'of other sources');
  assert.equal(build(), true);
  assert.match(readFileSync(main, 'utf8'), /second/);
  const settings = join(folder, 'tsconfig.json');
  writeFileSync(settings, readFileSync(settings, 'utf8').replace('"sourceMap": true', '"sourceMap": false'));
  assert.equal(build(), true);
  assert.doesNotMatch(readFileSync(other, 'utf8'), /sourceMappingURL/);
  rmSync(join(folder, 'src/other.ts'));
  assert.equal(build(), true);
  assert.equal(existsSync(other), false);
});

test('the web UI is rebuilt after a change to a source that it imports, but not to another', async () => {
  const folder = await temporaryDirectory();
  cpSync(join(projectRoot(), 'scripts'), join(folder, 'scripts'), { recursive: true });
  symlinkSync(join(projectRoot(), 'node_modules'), join(folder, 'node_modules'));
  for (const name of ['src/jobs', 'web']) mkdirSync(join(folder, name), { recursive: true });
  writeFileSync(join(folder, 'package-lock.json'), '{}');
  writeFileSync(join(folder, 'web/index.html'), '<script type="module">import "../src/jobs/used.ts";</script>');
  const rebuildsAfter = (name: string, value: number): boolean => {
    const page = join(folder, 'web/dist/index.html');
    if (existsSync(page)) utimesSync(page, 0, 0);
    writeFileSync(join(folder, `src/jobs/${name}.ts`), `console.log(${value});\n`);
    const { status, stderr } = spawnSync(process.execPath, [join(folder, 'scripts/build-web.mjs')], {
      encoding: 'utf8',
    });
    assert.equal(status, 0, stderr);
    return statSync(page).mtimeMs > 0;
  };

  assert.deepEqual(['used', 'unused', 'used'].map(rebuildsAfter), [true, false, true]);
});

/** A project whose compiler copies `src/main.ts`, and whose `PATH` is only its own `bin`. */
async function stubbedProject(compiler = 'emit();') {
  const folder = await temporaryDirectory();
  cpSync(join(projectRoot(), 'scripts'), join(folder, 'scripts'), { recursive: true });
  const write = (file: string, text: string): void => {
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), text, { mode: 0o755 });
  };
  write('src/main.ts', 'A');
  write(
    'node_modules/typescript/bin/tsc',
    `const fs = require('node:fs');
    fs.mkdirSync('dist/src/executors/shell', { recursive: true });
    const emit = () => fs.copyFileSync('src/main.ts', 'dist/src/main.js');
    ${compiler}`,
  );
  const build = (): string => {
    const options = { encoding: 'utf8', env: { PATH: join(folder, 'bin') } } as const;
    const { status, stderr } = spawnSync(process.execPath, [join(folder, 'scripts/build.mjs')], options);
    assert.equal(status, 0, stderr);
    return stderr;
  };
  return { write, build, output: (file: string): string => readFileSync(join(folder, 'dist/src', file), 'utf8') };
}

test('a source that is changed and changed back during a build is compiled again', async () => {
  const { build, output } = await stubbedProject(`
    if (!fs.existsSync('dist/built')) fs.writeFileSync('src/main.ts', 'B');
    emit();
    fs.writeFileSync('src/main.ts', 'A');`);
  build();
  assert.equal(output('main.js'), 'B');

  build();

  assert.equal(output('main.js'), 'A');
});

test('the native starter is built once there is a C compiler', { skip: process.platform !== 'linux' }, async () => {
  const { write, build, output } = await stubbedProject();
  write('src/executors/shell/starter.c', '');
  build();
  assert.equal(build(), '');

  write('bin/cc', '#!/bin/sh\nwhile [ "$1" != -o ]; do shift; done\necho built >>"$2"\n');

  assert.deepEqual([build(), build()], ['', '']);
  assert.equal(output(`executors/shell/starter-linux-${process.arch}`), 'built\n');
});
