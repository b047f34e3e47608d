/** Output files of running attempts, on a disk that is nearly full or failing. */
import assert from 'node:assert/strict';
import { closeSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readlinkSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { OutputBudget, type OutputBudgetOptions } from '../../../src/executors/hosts/system-output-budget.ts';
import { OutputFiles } from '../../../src/executors/shell/system-output-files.ts';
import { RunOutput } from '../../../src/executors/shell/system-run-output.ts';
import { until } from '../../helpers/dev-node.ts';
import { test } from '../../helpers/slow.ts';

const folder = mkdtempSync(join(tmpdir(), 'carillon-growing-'));
after(() => rmSync(folder, { recursive: true }));

const EMPTY_SUMMARY = { writtenBytes: 0, changes: [] };

function setup(overrides: Partial<OutputBudgetOptions> = {}) {
  const budget = new OutputBudget({ directory: folder, minFreeBytes: 0, ...overrides });
  const directory = mkdtempSync(join(folder, 'run-'));
  return { budget, directory, files: new OutputFiles(directory, 1_000, budget) };
}

function chunk(from: number, text: string) {
  return { from, bytes: Buffer.from(text) };
}

async function textAt(files: OutputFiles, from: number): Promise<string | undefined> {
  const found = await files.read(from, 100);
  return found === null ? undefined : `${found.from} ${Buffer.from(found.bytes)}`;
}

test('running attempts share a disk quota for output, and excess output is dropped until an attempt ends', async () => {
  const { budget, files, directory } = setup({ bytesMax: 10 });
  const otherFiles = new OutputFiles(mkdtempSync(join(folder, 'run-')), 1_000, budget);
  otherFiles.write(chunk(0, '0123456789'));
  await until('the output is written', async () => ((await budget.isLeft()) ? undefined : true));

  files.write(chunk(0, 'lost'));
  await until('the output is discarded', async () => ((await textAt(files, 0)) === undefined ? true : undefined));
  await otherFiles.close(EMPTY_SUMMARY);
  files.write(chunk(4, 'kept'));
  await files.close(EMPTY_SUMMARY);

  assert.equal(await textAt(files, 0), '4 kept');
  assert.deepEqual(readdirSync(directory), ['000000000000004', 'end']);
  assert.equal(await budget.isLeft(), true);
});

test("an output's oldest files are deleted to make room for new ones", { slow: true }, async () => {
  const { files, directory } = setup({ bytesMax: 1_500 });
  for (let from = 0; from < 10_000; from += 100) {
    files.write(chunk(from, String(from).padEnd(100)));
    const name = String(from).padStart(15, '0');
    await until('the output file exists', async () => (existsSync(join(directory, name)) ? true : undefined));
  }
  await files.close(EMPTY_SUMMARY);

  assert.equal(await textAt(files, 9_900), `9900 ${'9900'.padEnd(100)}`);
});

test('no output is kept on a nearly full disk', async () => {
  const { files, directory } = setup({ minFreeBytes: Number.MAX_SAFE_INTEGER });

  files.write(chunk(0, 'much'));
  await files.close(EMPTY_SUMMARY);

  assert.deepEqual(readdirSync(directory), []);
});

test('an unreadable part of the output is skipped, and the rest is read', async () => {
  const { budget, directory } = setup();
  // Opening a directory succeeds, but reading it fails.
  mkdirSync(join(directory, '000000000000000'));
  const output = new RunOutput({ outputBytesMax: 4, kept: { directory, bytesMax: 1_000 }, budget });
  output.write(Buffer.from('01234567'));

  const part = await until('the output is written', async () => {
    const found = await output.readFrom(0, 100);
    return found.from > 0 ? found : undefined;
  });

  assert.deepEqual([part.from, Buffer.from(part.bytes).toString()], [4, '4567']);
});

test('an error on closing an output file does not keep the run from finishing', async () => {
  const { budget, directory } = setup();
  const output = new RunOutput({ outputBytesMax: 4, kept: { directory, bytesMax: 1_000 }, budget });
  output.write(Buffer.from('01234567'));
  const file = join(directory, '000000000000000');
  await until('the output is written', async () => (existsSync(file) && statSync(file).size === 8 ? true : undefined));

  closeSync(descriptorOf(file));
  await new Promise<void>((resolve) => output.close(resolve));

  assert.ok(existsSync(join(directory, 'end')));
});

/** Returns this process's open descriptor for the file. */
function descriptorOf(path: string): number {
  const matches = (number: string) =>
    existsSync(`/proc/self/fd/${number}`) && readlinkSync(`/proc/self/fd/${number}`) === path;
  return Number(readdirSync('/proc/self/fd').find(matches));
}
