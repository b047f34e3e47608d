/**
 * Node's `test` with one more option: `npm test` omits a test that is marked `{ slow: true }`. CI runs every file that imports
 * this module again, with all its tests (`scripts/testing/selection.mjs`). That step uses the packaged Node, so do not mark a
 * test that depends on the Node version.
 */
import { test as nodeTest, type TestContext, type TestOptions } from 'node:test';
import { bySize } from './size.ts';

type Body = (context: TestContext) => void | Promise<void>;

interface Options extends TestOptions {
  readonly slow?: boolean;
}

/** Mutation testing sets the variable, because it needs every test, at the smallest size. */
const RUNS_SLOW_TESTS = bySize({ quick: process.env['CARILLON_TEST_SLOW'] === '1', all: true, long: true });

export function test(title: string, ...rest: [Body] | [Options, Body]): void {
  const [{ slow = false, ...options }, body]: [Options, Body] = rest.length === 1 ? [{}, rest[0]] : rest;
  if (RUNS_SLOW_TESTS || !slow) void nodeTest(title, options, body);
}
