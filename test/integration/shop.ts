/** A shop's workers in three languages, and a ledger of the attempts that they have started and finished. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findOnPath } from '../helpers/debian-package.ts';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { pythonPath } from '../helpers/python-path.ts';

const LANGUAGES = ['python', 'go', 'typescript'] as const;
export type Language = (typeof LANGUAGES)[number];

interface Entry {
  readonly event: string;
  readonly number: number;
  readonly execution: string;
  readonly pid: number;
}

export class Shop {
  readonly #directory: string;
  readonly #workers = new Set<ChildProcess>();
  readonly #commands: ReadonlyMap<Language, readonly string[]>;

  private constructor(directory: string, commands: ReadonlyMap<Language, readonly string[]>) {
    this.#directory = directory;
    this.#commands = commands;
    writeFileSync(this.#ledger, '');
  }

  /** Prepares workers in the languages that are installed. */
  static async open(): Promise<Shop> {
    const root = projectRoot();
    const directory = await temporaryDirectory();
    const source = (name: string) => join(root, 'test/integration/fixtures/shop', name);
    const commands = new Map<Language, readonly string[]>([
      ['typescript', [process.execPath, join(root, 'dist/test/integration/fixtures/shop/work.js')]],
    ]);
    if ((await findOnPath('python3')) !== undefined)
      commands.set('python', ['env', `PYTHONPATH=${await pythonPath()}`, 'python3', source('work.py')]);
    if ((await findOnPath('go')) !== undefined) {
      const binary = join(directory, 'work');
      const build = spawn('go', ['build', '-o', binary, 'work.go'], { cwd: source(''), stdio: 'inherit' });
      const [code] = await once(build, 'close');
      assert.equal(code, 0, 'go build');
      commands.set('go', [binary]);
    }
    return new Shop(directory, commands);
  }

  get languages(): readonly Language[] {
    return LANGUAGES.filter((language) => this.#commands.has(language));
  }

  get #ledger(): string {
    return join(this.#directory, 'ledger');
  }

  startWorker(language: Language, job: string, url: string): ChildProcess {
    const [program = '', ...args] = this.#commands.get(language) ?? [];
    const shopEnv = { SHOP_JOB: job, SHOP_LEDGER: this.#ledger };
    const env = { ...process.env, ...shopEnv, CARILLON_URL: url, CARILLON_TOKEN: '' };
    const worker = spawn(program, args, { env, stdio: ['ignore', 'inherit', 'pipe'] });
    worker.stderr.on('data', (text: Buffer) => process.stderr.write(`${language}: ${text.toString()}`));
    this.#workers.add(worker);
    worker.once('close', () => this.#workers.delete(worker));
    return worker;
  }

  entries(event: string): readonly Entry[] {
    return readFileSync(this.#ledger, 'utf8')
      .split('\n')
      .map((line) => line.split(' '))
      .filter(([first]) => first === event)
      .map(([, number, execution = '', pid]) => ({ event, number: Number(number), execution, pid: Number(pid) }));
  }

  /** Returns the entries of one run. */
  of(event: string, run: string): readonly Entry[] {
    return this.entries(event).filter(({ execution }) => execution.startsWith(`${run}-`));
  }

  close(): void {
    for (const worker of this.#workers) worker.kill('SIGKILL');
  }
}
