/** Runs Python web servers and workers from one environment. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { ProgramOptions } from '../clients/programs.ts';
import { until } from '../helpers/dev-node.ts';
import { freePort } from '../helpers/free-port.ts';
import { pythonEnvironment } from './python-environment.ts';

const PACKAGES = [
  'django==6.1.4',
  'fastapi==0.171.0',
  'gevent==26.9.0',
  'gunicorn==27.0.1',
  'packaging==26.4',
  'psycopg[binary]==3.3.11',
  // uWSGI as an extension module. The package `uwsgi` links against libpython, which not every Python 3.15 has.
  'pyuwsgi==2.0.31',
  'uvicorn==0.59.1',
];
export const START_MS_MAX = 90_000;

export const BIN = await pythonEnvironment('web', PACKAGES);

export interface Program {
  isRunning(): boolean;
  /** Sends SIGTERM, and returns the exit code. */
  stop(): Promise<number | null>;
}

/** Kills the program and its children after the test, and adds their log to the test's output. */
export function startProgram(test: TestContext, command: string, { cwd, environment }: ProgramOptions): Program {
  const [program = '', ...args] = command.split(' ');
  const env = { ...process.env, CARILLON_TOKEN: '', ...environment };
  const child = spawn(join(BIN, program), args, { cwd, env, detached: true, stdio: ['ignore', 'ignore', 'inherit'] });
  const exited = once(child, 'exit');
  const isRunning = () => child.exitCode === null && child.signalCode === null;
  test.after(async () => {
    if (isRunning() && child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
    await exited;
  });
  return {
    isRunning,
    async stop() {
      child.kill('SIGTERM');
      return (await exited)[0];
    },
  };
}

/** Replaces `PORT` in the command, and returns the server's address once it responds. */
export async function startServer(test: TestContext, command: string, options: ProgramOptions): Promise<string> {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const server = startProgram(test, command.replace('PORT', String(port)), options);
  const probe = () => send(url).catch(() => assert.ok(server.isRunning(), `${command} has exited`));
  await until(`${command} responds`, probe, START_MS_MAX);
  return url;
}

export async function send(url: string, init: RequestInit = {}): Promise<{ status: number; text: string }> {
  const headers = { ...init.headers, Connection: 'close' };
  const response = await fetch(url, { ...init, headers, signal: AbortSignal.timeout(START_MS_MAX) });
  return { status: response.status, text: await response.text() };
}
