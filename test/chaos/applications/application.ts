/**
 * A process that uses one client library of the build under test. Its arguments are the witness's URL, its slots and its
 * queues. Its handler posts each attempt to the witness, and returns the response or fails with it. Each input line is a
 * `LibraryCall`, answered by a line with one `LibraryOutcome` per payload. It exits at the end of its input.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { copyFile, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { onLines } from '../../clients/lines.ts';
import { projectRoot } from '../../helpers/project-root.ts';
import { pythonPath } from '../../helpers/python-path.ts';
import { command } from '../cluster/machine.ts';
import { until } from '../cluster/wait.ts';

export const LANGUAGES = ['typescript', 'python', 'go'] as const;
export type Language = (typeof LANGUAGES)[number];

/** Concurrent `enqueue` calls. */
export interface LibraryCall {
  readonly queue: string;
  readonly payloads: readonly unknown[];
  /** Empty for none. */
  readonly concurrency_key: string;
}

export interface LibraryOutcome {
  readonly id?: string;
  readonly code?: string;
  readonly error?: string;
}

export interface ApplicationOptions {
  readonly language: Language;
  readonly build: string;
  readonly directory: string;
  readonly urls: readonly string[];
  readonly token: string;
  readonly witness: string;
  readonly slots: number;
  readonly queues: readonly string[];
}

export class Application {
  readonly options: ApplicationOptions;
  readonly #argv: readonly string[];
  readonly #responses = new Map<ChildProcess, readonly LibraryOutcome[]>();
  #child: ChildProcess;

  private constructor(options: ApplicationOptions, argv: readonly string[]) {
    this.options = options;
    this.#argv = argv;
    this.#child = this.#spawn();
  }

  static async start(options: ApplicationOptions): Promise<Application> {
    return new Application(options, await prepareProgram(options));
  }

  /** Takes one call at a time. */
  async enqueue(call: LibraryCall): Promise<readonly LibraryOutcome[]> {
    const child = this.#child;
    const { language } = this.options;
    this.#responses.clear();
    child.stdin?.write(`${JSON.stringify(call)}\n`);
    await until(`the ${language} library returns`, async () => {
      if (child.exitCode !== null) throw new Error(`the ${language} application exited; see its log`);
      return child.killed || this.#responses.has(child);
    });
    return this.#responses.get(child) ?? call.payloads.map(() => ({ error: 'killed' }));
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }

  restart(): void {
    this.kill();
    this.#child = this.#spawn();
  }

  #spawn(): ChildProcess {
    const { language, build, directory, urls, token, witness, slots, queues } = this.options;
    const [program = '', ...args] = [...this.#argv, witness, String(slots), ...queues];
    const log = openSync(join(directory, 'logs', `${language}.log`), 'a');
    const env = {
      CARILLON_URL: urls.join(','),
      CARILLON_TOKEN: token,
      LIBRARY: join(build, 'dist/src/client/connect.js'),
      PYTHONDONTWRITEBYTECODE: '1',
      PYTHONUTF8: '1',
    };
    const child = spawn(program, args, { env, stdio: ['pipe', 'pipe', log] });
    closeSync(log);
    // `enqueue` reports the exit that breaks the pipe.
    child.stdin?.on('error', () => {});
    if (child.stdout !== null) onLines(child.stdout, (line) => this.#responses.set(child, JSON.parse(line)));
    return child;
  }
}

/** Fills the caches from which the applications are built, because a seed's namespace has no network. */
export async function downloadDependencies(): Promise<void> {
  await pythonPath();
  await command('go', 'mod', 'download', '-C', join(projectRoot(), 'clients/go'));
}

async function prepareProgram({ language, build, directory }: ApplicationOptions): Promise<readonly string[]> {
  const sources = join(projectRoot(), 'test/chaos/applications');
  if (language === 'typescript') return [process.execPath, fileURLToPath(new URL('typescript.js', import.meta.url))];
  // `python3` may be a version manager's shim, which needs its environment.
  if (language === 'python') {
    const interpreter = (await command('python3', '-c', 'import sys; print(sys.executable)')).trim();
    return ['env', `PYTHONPATH=${await pythonPath(build)}`, interpreter, join(sources, 'python.py')];
  }
  const folder = join(directory, 'go');
  const library = 'carillon.invalid/carillon';
  const module = `module application\ngo 1.27\nrequire ${library} v0.0.0\nreplace ${library} => "${build}/clients/go"\n`;
  await mkdir(folder);
  await writeFile(join(folder, 'go.mod'), module);
  await copyFile(join(projectRoot(), 'clients/go/go.sum'), join(folder, 'go.sum'));
  await copyFile(join(sources, 'main.go'), join(folder, 'main.go'));
  await command('go', 'build', '-C', folder, '-mod=mod', '-buildvcs=false', '-ldflags=-s -w');
  return [join(folder, 'application')];
}
