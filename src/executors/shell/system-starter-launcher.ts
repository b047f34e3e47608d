import { existsSync } from 'node:fs';
import { isAbsolute, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { jobUsers, userArguments } from '../../base/process/system-job-users.ts';
import type { ChildCommand, Launcher, LaunchListener } from '../hosts/host-protocol.ts';
import { findProgram } from '../hosts/system-environment.ts';
import { Starter } from './system-starter.ts';

/** Built from `starter.c` for this platform, if a compiler is available. */
export const STARTER_PROGRAM = fileURLToPath(new URL(`./starter-${process.platform}-${process.arch}`, import.meta.url));
/** Size limit of an order, the encoded command sent to the starter. Must match `ORDER_BYTES_MAX` in `starter.c`. */
const ORDER_BYTES_MAX = 131_072;

/**
 * Starts children through a small C program, which uses the least CPU. Commands with a user, a payload or split output,
 * and any that the starter fails to start, go to `next`, which also produces the error messages.
 */
export class StarterLauncher implements Launcher {
  readonly #next: Launcher;
  readonly #program: string;
  readonly #environment: Readonly<Record<string, string>>;
  #starter: Starter | null = null;
  #canRun = true;

  private constructor(next: Launcher, program: string, environment: Readonly<Record<string, string>>) {
    this.#next = next;
    this.#program = program;
    this.#environment = environment;
  }

  /** Returns `next` itself if the starter was not built. */
  static create(next: Launcher, environment: Readonly<Record<string, string>>, program = STARTER_PROGRAM): Launcher {
    return existsSync(program) ? new StarterLauncher(next, program, environment) : next;
  }

  launch(command: ChildCommand, listener: LaunchListener): void {
    const order = this.#canRun ? orderOf(command) : null;
    if (order === null) return this.#next.launch(command, listener);
    this.#starter ??= this.#start();
    this.#starter.run({ ...order, command, listener });
  }

  close(): void {
    this.#starter?.close();
  }

  #start(): Starter {
    const users = jobUsers();
    return new Starter({
      program: this.#program,
      args: users === null ? [] : userArguments(users.jobUser),
      environment: this.#environment,
      refused: ({ command, listener }) => this.#next.launch(command, listener),
      gone: (hasBegun) => {
        this.#starter = null;
        // For example, a noexec file system. The next run host tries again.
        if (!hasBegun) this.#canRun = false;
      },
    });
  }
}

/** Returns null if the starter cannot run this command. */
function orderOf({ words, environment, directory, user, runAs, payload, isSplit }: ChildCommand) {
  if (user !== '' || payload !== null || isSplit) return null;
  const [name] = words;
  // With `job-user`, the starter searches the PATH and enters the directory itself, with that user's rights.
  const program =
    name.includes('/') || runAs !== undefined ? name : findProgram(name, environment['PATH'] ?? '', directory);
  if (program === undefined || !(program === name || isAbsolute(program))) return null;
  const variables = Object.entries(environment).map(([variable, value]) => `${variable}=${value}`);
  const texts = [runAs === undefined ? directory : resolve(directory), program, ...words, ...variables];
  const text = `${texts.join('\0')}\0`;
  const isWhole = !texts.some((one) => one.includes('\0'));
  return isWhole && Buffer.byteLength(text) <= ORDER_BYTES_MAX ? { text, variables: variables.length } : null;
}
