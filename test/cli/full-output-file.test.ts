import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { MAIN_COMMAND } from '../helpers/dev-node.ts';
import { serve } from './cli.ts';

test('a command fails if only part of its output fits into the file', async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'carillon-output-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  const { cli, url } = await serve();
  await cli(['job', 'add', 'long', '--command', `echo ${'é'.repeat(2_000)}`]);
  // Like a full disk, a file size limit shortens one write and fails the next.
  const exportWithin = (blocks: number): Promise<unknown> =>
    promisify(execFile)(
      'sh',
      ['-c', `ulimit -f ${blocks}; exec "$@" >jobs.yaml`, 'sh', ...MAIN_COMMAND, 'job', 'export', '--url', url],
      { cwd, env: { PATH: process.env['PATH'], NODE_DISABLE_COMPILE_CACHE: '1' } },
    );

  await exportWithin(100);

  assert.equal(readFileSync(join(cwd, 'jobs.yaml'), 'utf8'), (await cli(['job', 'export'])).out);
  await assert.rejects(exportWithin(1), { code: 125, stderr: /^carillon: the output is incomplete: EFBIG.*\n$/ });
});

test('a command that needs no server also fails if only part of its output fits into the file', async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'carillon-output-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, 'crontab'), `0 3 * * * /bin/report ${'x'.repeat(2_000)}\n`);

  const importing = promisify(execFile)(
    'sh',
    ['-c', 'ulimit -f 1; exec "$@" >jobs.yaml', 'sh', ...MAIN_COMMAND, 'import', 'crontab', 'crontab'],
    { cwd, env: { PATH: process.env['PATH'], NODE_DISABLE_COMPILE_CACHE: '1' } },
  );

  await assert.rejects(importing, { code: 125, stderr: /^carillon: the output is incomplete: EFBIG/m });
});
