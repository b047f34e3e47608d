/** The NestJS example, compiled and run with NestJS's own packages and the packed library. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cp, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from '../../src/client/connect.ts';
import { runProgram } from '../clients/programs.ts';
import { startDevNode, until } from '../helpers/dev-node.ts';
import { freePort } from '../helpers/free-port.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { nodeEnvironment } from './node-environment.ts';

const EXAMPLE = join(projectRoot(), 'examples/nestjs');

test('the NestJS application enqueues a typed run, and its provider finishes the run during a shutdown', async (t) => {
  const { dependencies } = JSON.parse(await readFile(join(EXAMPLE, 'package.json'), 'utf8'));
  const cwd = await nodeEnvironment('nestjs', dependencies);
  await cp(EXAMPLE, cwd, { recursive: true });
  await runProgram(['npm', 'run', 'build'], { cwd });
  const [node, port] = [await startDevNode(), await freePort()];
  const carillon = await connect(node.url);
  t.after(() => carillon.close());
  const env = { ...process.env, CARILLON_URL: node.url, PORT: String(port) };
  const app = spawn(process.execPath, ['dist/main.js'], { cwd, env, stdio: ['ignore', 'ignore', 'inherit'] });
  t.after(() => app.kill('SIGKILL'));
  const exited = once(app, 'exit');
  const upload = () => fetch(`http://127.0.0.1:${port}/photos`, { method: 'POST' }).catch(() => undefined);
  const { run: id } = (await (await until('NestJS listens', upload, 60_000)).json()) as { readonly run: string };
  const show = () => carillon.call('run-get', { id });
  await until('the handler has started', async () => (await show()).executions[0]?.output || undefined);

  app.kill('SIGTERM');
  await exited;

  const { state, type, retries, executions } = await show();
  assert.deepEqual([state, type, retries, executions.length], ['succeeded', 'thumbnail', 2, 1]);
  assert.match(String(executions[0]?.result), /\.webp$/);
});
