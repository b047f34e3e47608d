/**
 * Runs `carillon dev` from this build as a child process, with access by HTTP, CLI and signals. Nodes that a failed
 * test leaves running are killed at the end.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, rmSync } from 'node:fs';
import { mkdtemp, readFile } from 'node:fs/promises';
import { Agent, request } from 'node:http';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { COMPILE_CACHE } from './compile-cache.ts';
import { type ResponseSchema, routeMismatches } from './schema-mismatches.ts';

export interface DevNodeOptions {
  /** Default: a new one, removed after the tests of the file. */
  readonly directory?: string;
  readonly args?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  /** Default: `MAIN_COMMAND`. */
  readonly command?: readonly [string, ...string[]];
  readonly workingDirectory?: string;
  /** False for an earlier build whose responses lack fields of this build's schemas. Default: true. */
  readonly checksSchemas?: boolean;
}

export interface ProcessResult {
  /** Null if the process was killed by a signal. */
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly out: string;
  readonly error: string;
}

export interface Reply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly text: string;
  /** The JSON body. Throws if it is not an object. */
  readonly body: Readonly<Record<string, unknown>>;
  /** The JSON body. Throws if it is not a list of objects. */
  readonly items: readonly Readonly<Record<string, unknown>>[];
}

export interface CallOptions {
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
}

export interface DevNode {
  readonly url: string;
  readonly directory: string;
  readonly pid: number;
  /** The time from spawning the process until it reports that it is up. */
  readonly startMs: number;
  /** Sends a string body unchanged, and anything else as JSON. Rejects if there is no response. */
  call(method: string, path: string, options?: CallOptions): Promise<Reply>;
  cli(...args: readonly string[]): Promise<ProcessResult>;
  /** The log output so far. */
  log(): string;
  /** Sends the signal and waits for the process to exit. */
  stop(signal?: NodeJS.Signals): Promise<ProcessResult>;
  readonly ended: Promise<ProcessResult>;
}

const MODULES_MAIN = fileURLToPath(new URL('../../src/main.js', import.meta.url));
/** The bundle if `scripts/test.mjs` has built it, because it starts twice as fast. */
export const MAIN = process.env['CARILLON_TEST_MAIN'] ?? MODULES_MAIN;
/** Runs the executable of this tree. */
export const MAIN_COMMAND: readonly [string, ...string[]] = [process.execPath, MAIN];
/** Runs it from the modules, as `npm start` does. */
export const MODULES_COMMAND: readonly [string, ...string[]] = [process.execPath, MODULES_MAIN];

/** Generous, because other tests may be loading the machine. */
const START_MS_MAX = 90_000;
const POLL_MS = 20;

/** Starts a node on a free port and waits until it is up. */
export async function startDevNode(options: DevNodeOptions = {}): Promise<DevNode> {
  const { args = [] } = options;
  return startNode('dev', { ...options, args: ['--http-addr', '127.0.0.1:0', ...args] });
}

/** Like `startDevNode`, for any node command. `url` is '' for a node without HTTP. */
export async function startNode(command: 'dev' | 'server' | 'agent', options: DevNodeOptions): Promise<DevNode> {
  return (await spawnNode(command, options)).up;
}

/** Starts a node without waiting for it to be up. */
export async function spawnNode(
  command: 'dev' | 'server' | 'agent',
  options: DevNodeOptions,
): Promise<{
  readonly up: Promise<DevNode>;
  readonly ended: Promise<ProcessResult>;
  log(): string;
  kill(signal?: NodeJS.Signals): void;
}> {
  const { args = [], workingDirectory } = options;
  const directory = options.directory ?? (await temporaryDirectory());
  responseSchemas ??= loadResponseSchemas();
  const schemas = options.checksSchemas === false ? [] : await responseSchemas;
  const [program, ...commandArgs] = options.command ?? MAIN_COMMAND;
  const argv = [...commandArgs, command, '--data-dir', directory, ...args];
  const running = run(program, argv, options.environment, workingDirectory);
  const up = waitUntilUp(running, directory, schemas);
  // Avoid an unhandled rejection if the caller only waits for `ended`.
  up.catch(() => {});
  return {
    up,
    ended: running.ended,
    log: () => running.texts.error,
    kill: (signal = 'SIGKILL') => {
      running.child.kill(signal);
    },
  };
}

let responseSchemas: Promise<readonly ResponseSchema[]> | undefined;

/** Prefers the copy in the test bundle, because the operation table takes hundreds of modules to load. */
async function loadResponseSchemas(): Promise<readonly ResponseSchema[]> {
  const file = join(dirname(MAIN), 'response-schemas.json');
  if (existsSync(file)) return JSON.parse(await readFile(file, 'utf8')) as readonly ResponseSchema[];
  return (await import('./response-schema.ts')).RESPONSE_SCHEMAS;
}

async function waitUntilUp(
  running: RunningProcess,
  directory: string,
  schemas: readonly ResponseSchema[],
): Promise<DevNode> {
  const startedMs = performance.now();
  const url = await waitForUrl(running);
  setKeepAlive(running.child, false);
  const startMs = Math.round(performance.now() - startedMs);
  const agent = new Agent({ keepAlive: true });
  return {
    url,
    directory,
    pid: running.child.pid ?? 0,
    startMs,
    call: (method, path, callOptions = {}) => call({ agent, base: url, schemas }, method, path, callOptions),
    cli: (...args) => carillon(args, { CARILLON_URL: url }),
    log: () => running.texts.error,
    stop(signal = 'SIGTERM') {
      agent.destroy();
      setKeepAlive(running.child, true);
      running.child.kill(signal);
      return running.ended;
    },
    ended: running.ended,
  };
}

/** Runs the CLI and waits for it to exit. */
export function carillon(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  input?: string,
): Promise<ProcessResult> {
  const running = run(process.execPath, [MAIN, ...args], environment, undefined, input);
  return running.ended;
}

/** Polls `probe` until it returns something other than undefined. */
export async function until<Found>(
  description: string,
  probe: () => Promise<Found | undefined>,
  timeoutMs = 20_000,
): Promise<Found> {
  const deadlineMs = performance.now() + timeoutMs;
  for (;;) {
    // Check the deadline first, so that there is one more probe if this process has stalled.
    const isLast = performance.now() > deadlineMs;
    const found = await probe();
    if (found !== undefined) return found;
    if (isLast) throw new Error(`timed out after ${timeoutMs / 1_000} s waiting until: ${description}`);
    await pause(POLL_MS);
  }
}

/** Removed after the tests of the file. */
export async function temporaryDirectory(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-test-'));
  directories.push(directory);
  return directory;
}

const directories: string[] = [];
const killers = new Set<() => void>();
// Each child process adds an exit listener.
process.setMaxListeners(100);
after(() => {
  for (const kill of killers) kill();
});
// Clean up on exit, because test files may share a process and finish at different times.
process.on('exit', () => {
  for (const directory of directories) rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
});

/** Returns a process's peak resident memory, in bytes. */
export async function peakResidentBytes(pid: number): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  return 1_024 * Number(/^VmHWM:\s+([0-9]+) kB$/m.exec(status)?.[1]);
}

/** Returns the value of a series. Its labels must be spelled exactly as in `/metrics`. */
export async function metricOf(node: DevNode, series: string): Promise<number> {
  const { text } = await node.call('GET', '/metrics');
  const line = text.split('\n').find((candidate) => candidate.startsWith(`${series} `));
  if (line === undefined) throw new Error(`/metrics has no ${series}`);
  return Number(line.slice(series.length + 1));
}

interface RunningProcess {
  readonly child: ChildProcess;
  readonly texts: { out: string; error: string };
  readonly ended: Promise<ProcessResult>;
}

/** Without keys, the AWS SDK would use the developer's profile, or ask the machine's metadata service for a role. */
const NO_AWS_ACCOUNT = {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
};

/** Spawns a process without nats-server on its PATH, so that a node starts none. Tests that need one pass its URL. */
function run(
  program: string,
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  workingDirectory?: string,
  input = '',
): RunningProcess {
  const child = spawn(program, args, {
    env: {
      PATH: '/usr/bin:/bin',
      HOME: process.env['HOME'] ?? '',
      DOCKER_HOST: INVALID_DOCKER_HOST,
      ...NO_AWS_ACCOUNT,
      ...COMPILE_CACHE,
      ...environment,
    },
    stdio: 'pipe',
    ...(workingDirectory === undefined ? {} : { cwd: workingDirectory }),
  });
  const texts = { out: '', error: '' };
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    texts.out += text;
  });
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    texts.error += text;
  });
  child.stdin.on('error', () => {
    // The child exited without reading its input.
  });
  child.stdin.end(input);
  const killOnExit = (): void => {
    child.kill('SIGKILL');
  };
  process.once('exit', killOnExit);
  killers.add(killOnExit);
  const ended = new Promise<ProcessResult>((resolve, reject) => {
    child.once('error', reject);
    // Not `close`: a child of a killed node may hold its pipes a little longer.
    child.once('exit', (code, signal) => {
      process.off('exit', killOnExit);
      killers.delete(killOnExit);
      setImmediate(() => resolve({ code, signal, ...texts }));
    });
  });
  return { child, texts, ended };
}

/** A node that a failed test has left behind must not keep the test's process from ending. */
function setKeepAlive(child: ChildProcess, keepAlive: boolean): void {
  for (const part of [child, child.stdout as Socket, child.stderr as Socket]) {
    if (keepAlive) part.ref();
    else part.unref();
  }
}

function waitForUrl({ child, texts, ended }: RunningProcess): Promise<string> {
  return new Promise((resolve, reject) => {
    const fail = (problem: string) => reject(new Error(`the node ${problem}:\n${texts.out}${texts.error}`));
    const timer = setTimeout(() => {
      child.kill('SIGKILL');
      fail(`was not up after ${START_MS_MAX / 1_000} s`);
    }, START_MS_MAX);
    const onOutput = () => {
      if (!texts.out.includes('Ctrl-C stops it')) return;
      // A server with a certificate of the cluster's CA also takes plain HTTP from loopback.
      const [, httpUrl, httpsAddress] = /HTTP\s+(http:\S+)|https:(\S+) with --ca-pin/.exec(texts.out) ?? [];
      const url = httpUrl ?? (httpsAddress === undefined ? '' : `http:${httpsAddress}`);
      clearTimeout(timer);
      child.stdout?.off('data', onOutput);
      resolve(url);
    };
    child.stdout?.on('data', onOutput);
    ended.then(({ code, signal }) => {
      clearTimeout(timer);
      fail(`exited during start-up with ${signal ?? code}`);
    }, reject);
  });
}

interface Endpoint {
  readonly agent: Agent;
  readonly base: string;
  readonly schemas: readonly ResponseSchema[];
}

function call({ agent, base, schemas }: Endpoint, method: string, path: string, options: CallOptions): Promise<Reply> {
  const { body, headers = {}, timeoutMs = 30_000 } = options;
  const text = typeof body === 'string' || body === undefined ? body : JSON.stringify(body);
  return new Promise((resolve, reject) => {
    const outgoing = request(
      new URL(path, base),
      {
        method,
        agent,
        signal: AbortSignal.timeout(timeoutMs),
        headers: {
          ...(method === 'GET' ? {} : { 'Idempotency-Key': randomUUID() }),
          ...(text === undefined ? {} : { 'Content-Length': String(Buffer.byteLength(text)) }),
          ...headers,
        },
      },
      (response) => {
        const chunks: Buffer[] = [];
        response.on('error', reject);
        response.on('data', (chunk: Buffer) => chunks.push(chunk));
        response.on('end', () => {
          const reply = replyOf(response.statusCode ?? 0, response.headers, Buffer.concat(chunks));
          const mismatches =
            reply.status < 300 && method !== 'HEAD'
              ? routeMismatches(schemas, method, path, reply.text, reply.status)
              : [];
          if (mismatches.length === 0) resolve(reply);
          else reject(new Error(`the response to ${method} ${path} violates its schema: ${mismatches.join('; ')}`));
        });
      },
    );
    outgoing.on('error', reject);
    outgoing.end(text);
  });
}

function replyOf(status: number, headers: Reply['headers'], bytes: Buffer): Reply {
  const text = bytes.toString('utf8');
  return {
    status,
    headers,
    text,
    get body() {
      const value: unknown = JSON.parse(text);
      if (value === null || typeof value !== 'object' || Array.isArray(value))
        throw new Error(`not an object: ${text}`);
      return value as Reply['body'];
    },
    get items() {
      const value: unknown = JSON.parse(text);
      if (!Array.isArray(value)) throw new Error(`not an array: ${text}`);
      return value as Reply['items'];
    },
  };
}

/** No test talks to the container engine of this machine. */
const INVALID_DOCKER_HOST = 'unix:///dev/null/no-engine';
