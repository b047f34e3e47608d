/** The files of `examples/workers/` that people copy, where work returns what JSON lacks, and prints more than a call takes. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { copyFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { BODY_BYTES_MAX } from '../../src/api/json.ts';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';

const PYTHON = `from carillon_worker import Worker

def work(_input, run):
    run.log("x" * 2_000_000)
    run.log("the end")
    return {1, 2}

worker = Worker("a", work)
worker.serve()
`;

interface Told {
  readonly output?: string;
  readonly ended?: boolean;
  readonly result?: unknown;
  readonly error?: string;
}

interface Server {
  /** Of the answers. */
  readonly validMs?: number;
  /** Whether it answers a call after the first one. */
  readonly answers?: (wait: string) => boolean;
}

/** What the program says in the end of the only attempt that it gets. The attempt is stopped once it has printed something. */
async function endOf(
  [program = '', ...args]: readonly string[],
  cwd: string,
  { validMs = 10_000, answers = () => true }: Server = {},
): Promise<Told> {
  const task = { execution: 'e', run: 'r', job: 'a', attempt: 1, fence: 1, input: null, again: true };
  let calls = 0;
  const heard = new EventEmitter<{ end: [Told | Error] }>();
  let output = '';
  const server = createServer(async (request, response) => {
    const body = await buffer(request).catch(() => null);
    // The program was killed in the middle of a call, for its end is known.
    if (body === null) return;
    if (body.length > BODY_BYTES_MAX) heard.emit('end', new Error(`a call of ${body.length} bytes`));
    const { runs, wait } = JSON.parse(String(body)) as { readonly runs: readonly Told[]; readonly wait: string };
    for (const run of runs) {
      output += run.output ?? '';
      if (run.ended === true) heard.emit('end', { ...run, output });
    }
    calls += 1;
    if (calls > 1 && !answers(wait))
      return void response.once('close', () => heard.emit('end', new Error('the call has ended before the work')));
    const stop = output === '' ? [] : ['e'];
    response.end(JSON.stringify({ place: 's.1', start: [task], stop, done: [], valid_ms: validMs }));
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const env = { ...process.env, CARILLON_URL: url, CARILLON_TOKEN: '', PYTHONDONTWRITEBYTECODE: '1' };
  const ended = once(heard, 'end') as Promise<[Told | Error]>;
  const child = spawn(program, args, { cwd, env, stdio: 'ignore' });
  child.once('exit', (code) => heard.emit('end', new Error(`the program has ended with ${code}`)));
  const [end] = await ended;
  child.kill('SIGKILL');
  server.close();
  server.closeAllConnections();
  if (end instanceof Error) throw end;
  return end;
}

const PYTHON_UNTIL_STOPPED = `from carillon_worker import Worker

def work(_input, run):
    run.stopped.wait()
    return "stopped"

Worker("a", work).serve()
`;

const PYTHON_PRINTS_LATE = `import time
from carillon_worker import Worker

def work(_input, run):
    time.sleep(1)
    run.log("line")
    run.stopped.wait()
    return "stopped"

Worker("a", work).serve()
`;

interface Program {
  readonly file: string;
  readonly own: string;
  readonly build: readonly string[];
  readonly command: readonly string[];
}

const PYTHON_PROGRAM: Program = {
  file: 'carillon_worker.py',
  own: 'main.py',
  build: ['python3', '--version'],
  command: ['python3', 'main.py'],
};

/** The directory of the program; undefined: this machine lacks the language. */
async function built({ file, own, build }: Program, text: string): Promise<string | undefined> {
  const directory = await temporaryDirectory();
  await copyFile(join(projectRoot(), 'examples/workers', file), join(directory, file));
  await writeFile(join(directory, own), text);
  const [program = '', ...args] = build;
  const isThere = await promisify(execFile)(program, args, { cwd: directory }).then(
    () => true,
    ({ code }: { readonly code: unknown }) => code !== 'ENOENT',
  );
  return isThere ? directory : undefined;
}

for (const [language, program, text, untilStopped, printsLate] of [
  ['Python', PYTHON_PROGRAM, PYTHON, PYTHON_UNTIL_STOPPED, PYTHON_PRINTS_LATE],
] as const) {
  test(`work in ${language} is done though its result has no JSON form and its output is long`, {
    timeout: 240_000,
  }, async (t) => {
    const directory = await built(program, text);
    if (directory === undefined) return t.skip(`there is no ${language} on this machine`);

    const { output = '', result, error } = await endOf(program.command, directory);

    assert.deepEqual([result, error], [null, undefined]);
    assert.match(output, /the end\nthe result is left out: .*\n$/);
  });

  test(`work in ${language} that begins anew elsewhere ends while its server is silent`, {
    timeout: 240_000,
  }, async (t) => {
    const directory = await built(program, untilStopped);
    if (directory === undefined) return t.skip(`there is no ${language} on this machine`);

    const silent = { answers: () => false };
    const { result } = await endOf(program.command, directory, { ...silent, validMs: 1_000 });

    assert.equal(result, 'stopped');
    // With more time left it gives the server up first, to ask another one.
    await assert.rejects(endOf(program.command, directory, { ...silent, validMs: 7_000 }), /the call has ended/);
  });

  test(`what work in ${language} prints is told while a server holds the call that waits for work`, {
    timeout: 240_000,
  }, async (t) => {
    const directory = await built(program, printsLate);
    if (directory === undefined) return t.skip(`there is no ${language} on this machine`);

    const { output, result } = await endOf(program.command, directory, { answers: (wait) => wait !== '10s' });

    assert.deepEqual([output, result], ['line\n', 'stopped']);
  });
}
