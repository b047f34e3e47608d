import { spawn } from 'node:child_process';
import { after } from 'node:test';
import { createHttpTransport } from '../../src/api/transports/fastify-http.ts';
import { SystemClock } from '../../src/base/system-clock.ts';
import { FakeBackend, fakeContext } from '../api/fake-backend.ts';
import { MAIN_COMMAND } from '../helpers/dev-node.ts';
import { type CommandOptions, type CommandResult, runInProcess } from './in-process.ts';

/** Runs a client command in this process. Concurrent calls run in turn, so one must not wait for another. */
export function carillon(args: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
  return runInProcess(args, options);
}

/** Runs a command as a real process, for tests of signals and pipes. */
export function spawnCarillon(
  args: readonly string[],
  options: Pick<CommandOptions, 'env' | 'input'> & {
    /** Closes stdout and stderr, as `| head -0` does. */
    readonly closesOutput?: boolean;
    /** Sent when the promise resolves. */
    readonly signal?: Promise<NodeJS.Signals>;
  } = {},
): Promise<CommandResult> {
  const [program, ...programArgs] = MAIN_COMMAND;
  const env = {
    PATH: process.env['PATH'],
    HOME: process.env['HOME'],
    AWS_EC2_METADATA_DISABLED: 'true',
    ...options.env,
  };
  const child = spawn(program, [...programArgs, ...args], { env, stdio: 'pipe' });
  const out: Buffer[] = [];
  const error: Buffer[] = [];
  if (options.closesOutput === true) {
    child.stdout.destroy();
    child.stderr.destroy();
  }
  child.stdout.on('data', (chunk) => out.push(chunk));
  child.stderr.on('data', (chunk) => error.push(chunk));
  child.stdin.on('error', () => {
    // The command ended without reading its input.
  });
  child.stdin.end(options.input ?? '');
  void options.signal?.then((signal) => child.kill(signal));
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) =>
      resolve({ code, out: Buffer.concat(out).toString(), error: Buffer.concat(error).toString() }),
    );
  });
}

/** Starts a real HTTP server with a fake backend, and returns a `cli` function that talks to it. */
export async function serve({
  skipsPauses = false,
  ...options
}: {
  readonly apiToken?: string;
  readonly skipsPauses?: boolean;
} = {}) {
  const backend = new FakeBackend();
  const context = fakeContext(backend, { clock: new SystemClock() });
  const transport = createHttpTransport({ context, nodeName: 'alpha', version: '0.1.0', ...options });
  const url = await transport.listen({ host: '127.0.0.1', port: 0 });
  after(() => transport.close(0));
  return {
    backend,
    context,
    url,
    cli: (args: readonly string[], input = '', env: NodeJS.ProcessEnv = {}) =>
      carillon(args, { env: { CARILLON_URL: url, ...env }, input, skipsPauses }),
  };
}
