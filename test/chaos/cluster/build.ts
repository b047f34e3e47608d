/** The programs of a built checkout. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { projectRoot } from '../../helpers/project-root.ts';

export interface CliResult {
  readonly code: number | null;
  readonly out: string;
  readonly error: string;
}

const CLI_MS_MAX = 300_000;

/** A bundle starts with a fraction of the CPU time. The test runner has built one already. */
export async function bundleCheckout(): Promise<void> {
  const { buildTestBundle } = await import(pathToFileURL(join(projectRoot(), 'scripts/testing/test-bundle.mjs')).href);
  process.env['CARILLON_TEST_MAIN'] ??= await buildTestBundle();
}

export function mainOf(build: string): string {
  const bundle = build === projectRoot() ? process.env['CARILLON_TEST_MAIN'] : undefined;
  return bundle ?? join(build, 'dist/src/main.js');
}

export async function runCli(build: string, url: string, token: string, args: readonly string[]): Promise<CliResult> {
  const child = spawn(process.execPath, [mainOf(build), ...args], {
    env: { CARILLON_URL: url, CARILLON_TOKEN: token },
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: CLI_MS_MAX,
    killSignal: 'SIGKILL',
  });
  const [out, error, [code]] = await Promise.all([
    child.stdout.setEncoding('utf8').toArray(),
    child.stderr.setEncoding('utf8').toArray(),
    once(child, 'close'),
  ]);
  return { code, out: out.join(''), error: error.join('') };
}
