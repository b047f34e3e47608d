import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { packageFile } from '../../../../src/base/process/system-package.ts';
import { INPUT_LIMITS, type InputLimit, JOBS_MAX } from '../../../../src/cli/commands/common/input-limits.ts';
import { readText } from '../../../../src/cli/commands/common/read-input.ts';
import { test } from '../../../helpers/slow.ts';
import { carillon } from '../../cli.ts';

const SLOW = { slow: true };

/** A server that records requests, and serves an oversized file at `/large`. */
async function setup() {
  const requests: string[] = [];
  const server = createServer((request, response) => {
    if (request.url?.startsWith('/large')) response.end('\n'.repeat(6_000_000));
    else {
      requests.push(`${request.method} ${request.url}`);
      response.writeHead(400).end();
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const directory = mkdtempSync(join(tmpdir(), 'carillon-'));
  after(() => {
    server.close().closeAllConnections();
    rmSync(directory, { recursive: true });
  });
  const write = (name: string, content: string | Buffer): string => {
    writeFileSync(join(directory, name), content);
    return join(directory, name);
  };
  const cli = (line: string, input = '') => carillon(line.split(' '), { env: { CARILLON_URL: url }, input });
  return { requests, url, directory, write, cli };
}

test('every command refuses an oversized file with its limit, and sends nothing', SLOW, async () => {
  const { requests, write, cli } = await setup();
  const file = write('large', '');
  truncateSync(file, 400_000_000);

  for (const [line, limit] of [
    ['job run q --payload-file FILE', '8 MiB'],
    ['queue enqueue q --payload-file FILE', '8 MiB'],
    ['job run-many q FILE --then next --then-payload a', '16 MiB'],
    ['queue schedule q --file FILE', '192 MiB'],
    ['job put FILE', '128 MiB'],
    ['plan -f FILE', '128 MiB'],
    ['apply --plan FILE', '256 MiB'],
    ['calendar put closed FILE', '32 MiB'],
    ['import crontab FILE', '8 MiB'],
    ['import dkron FILE', '128 MiB'],
    ['import kubernetes FILE', '32 MiB'],
    ['secret set db --file FILE', '1 MiB'],
    ['notification add mail --email a@example.org --mail-password-file FILE', '1 MiB'],
    ['job list --token-file FILE', '1 MiB'],
    ['job list --nats-creds FILE', '1 MiB'],
    ['cluster token FILE', '1 MiB'],
  ] as const) {
    const { code, error } = await cli(line.replace('FILE', file));

    assert.equal(code, 125, line);
    assert.ok(error.includes(`${file} exceeds the limit of ${limit} for `), `${line}: ${error}`);
  }
  assert.deepEqual(requests, []);
});

test('too many lines, values or jobs are refused, from standard input and downloads too', SLOW, async () => {
  const { requests, url, cli } = await setup();

  for (const [line, input, limit] of [
    ['job run-many q', '{}\n'.repeat(1_000_001), '1,000,000 lines'],
    ['job run-many q', `[${'1,'.repeat(2_000_000)}1]`, '2,000,000 values'],
    ['plan -f -', '- a\n'.repeat(500_001), '500,000 lines'],
    ['plan -f -', `[${'{},'.repeat(JOBS_MAX)}{}]`, '200,000 jobs'],
    ['job put -', '{}\n'.repeat(JOBS_MAX + 1), '200,000 jobs'],
    ['import dkron -', '{}\n'.repeat(JOBS_MAX + 1), '200,000 jobs'],
    ['import crontab -', '#\r'.repeat(100_001), '100,000 lines'],
    [`calendar put closed ${url}/large`, '', '1,000,000 lines'],
    [`import dkron ${url}/large`, '', '5,000,000 lines'],
  ] as const) {
    const { code, error } = await cli(line, input);

    assert.equal(code, 125, line);
    assert.ok(error.includes(`exceeds the limit of ${limit} for `), `${line}: ${error.slice(0, 300)}`);
  }
  assert.deepEqual(requests, []);
});

test('the files of a directory count together', SLOW, async () => {
  const { requests, directory, write, cli } = await setup();
  for (const name of ['a.json', 'b.json']) write(name, '\n'.repeat(3_000_000));

  const { code, error } = await cli(`plan -f ${directory}`);

  assert.deepEqual([code, requests], [125, []]);
  assert.match(error, /b\.json exceeds the limit of 5,000,000 lines for all job files of a command/);
});

test('a large file of something else reports only its first errors, by their position in the list', SLOW, async () => {
  const { cli } = await setup();

  const { error } = await cli('plan -f -', `[${'{},\n\n\n\n'.repeat(150_000)}{}]`);

  assert.match(error, /^carillon: standard input, item 1: the job has no name\n/);
  assert.match(error, /the remaining input was not checked\n10001 errors: nothing was stored\n$/);
});

test('input at its limit is read whole', async () => {
  const { write } = await setup();
  const [lines, mebibyte] = ['#\r\n'.repeat(100_000), 'a'.repeat(2 ** 20)];

  assert.equal(readText(write('crontab', lines), 'file', 'crontab'), lines);
  assert.equal(readText(write('token', mebibyte), 'file', 'credential'), mebibyte);
  assert.throws(() => readText(write('token', `${mebibyte}a`), 'file', 'credential'), { code: 'too-large' });
});

test('the manual states every limit', () => {
  const page = readFileSync(packageFile('docs/reference/limits.md'), 'utf8');

  for (const { name, mebibytes, lines, values } of Object.values<InputLimit>(INPUT_LIMITS)) {
    const counts = [lines, values].map((count) => count?.toLocaleString('en-US') ?? '-').join(' \\| ');
    assert.match(page, new RegExp(`^\\| ${name}[^|]* \\| ${mebibytes} MiB \\| ${counts} \\|$`, 'm'));
  }
  assert.ok(page.includes(`${JOBS_MAX.toLocaleString('en-US')} jobs`));
});
