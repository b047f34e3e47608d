/** The worker command's parent process: connects a pool of child processes to the cluster, and handles signals. */
import { messageOf } from '../../base/errors.ts';
import type { OptionNames } from '../client.ts';
import { lazyClient } from '../lazy-client.ts';
import { workerPort } from '../work/client-port.ts';
import { Worker } from '../worker.ts';
import { CrashReporter } from './crash-reporter.ts';
import { type Flags, readFlags, USAGE } from './flags.ts';
import { ProcessPool } from './process-pool.ts';

/** Each process takes at least 50 MB, so more need `--processes`. */
const DEFAULT_PROCESSES_MAX = 64;
const PROCESSES_MAX = 1_000;
/** An unreachable cluster fails two requests per second. */
const RETRY_NOTE_MS = 10_000;
const NAMES: OptionNames = {
  url: "CARILLON_URL or the module's url",
  cluster: "the module's cluster option",
  natsCreds: "the module's natsCreds option",
  token: "set CARILLON_TOKEN, or the module's token if it has a url",
};

/** Returns the exit status. `entry` is the command's own path. */
export async function supervise(entry: string, args: readonly string[]): Promise<number> {
  let flags: Flags | 'help';
  try {
    flags = readFlags(args);
  } catch (error) {
    note(`${messageOf(error)} (see carillon-worker --help)`);
    return 2;
  }
  if (flags !== 'help') return new Supervisor(entry, flags).run();
  console.log(USAGE);
  return 0;
}

class Supervisor {
  readonly #flags: Flags;
  readonly #pool: ProcessPool;
  readonly #crashes = new CrashReporter(note);
  #worker: Worker | undefined;
  #isStopping = false;
  #status = 0;
  #nextRetryNoteMs = 0;

  constructor(entry: string, flags: Flags) {
    const onLoadFailure = (why: string): void => this.#fail(`cannot load ${flags.module}: the process ${why}`);
    this.#flags = flags;
    this.#pool = new ProcessPool({ ...flags, entry, note, onLoadFailure, onCrash: this.#crashes.report });
  }

  async run(): Promise<number> {
    const { crashModule } = this.#flags;
    if (crashModule !== undefined)
      await this.#crashes.load(crashModule).catch((error: unknown) => this.#fail(messageOf(error)));
    // A repeated signal does not shorten the shutdown, because `npx` forwards the one that the terminal has sent too.
    for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => this.#stop(`${signal}: shutting down`));
    await this.#work().catch((error: unknown) => this.#fail(messageOf(error)));
    await this.#pool.close();
    await this.#crashes.close();
    return this.#status;
  }

  async #work(): Promise<void> {
    const settings = await this.#pool.grow(1, 1);
    if (settings === undefined) return;
    const { connection, queues, capacity } = settings;
    const slots = capacity.slots ?? this.#flags.processes ?? 1;
    const processes = Math.min(slots, this.#flags.processes ?? slots);
    if (processes > (this.#flags.processes === undefined ? DEFAULT_PROCESSES_MAX : PROCESSES_MAX))
      throw new Error(`${slots} slots would need ${processes} processes: set --processes, to at most ${PROCESSES_MAX}`);
    const client = lazyClient({ ...connection, names: NAMES, userAgent: 'carillon-client' });
    if ((await this.#pool.grow(processes, slots)) === undefined) return;
    note(`started for ${queues.jobs.join(', ')} (slots: ${slots}, processes: ${processes})`);
    const port = workerPort(client, (text) => this.#noteRetry(text), note);
    this.#worker = new Worker(port, queues, this.#pool, { ...capacity, slots });
    // The worker reports its own error.
    await this.#worker.ended.catch(() => {
      this.#status = 1;
    });
  }

  #fail(why: string): void {
    this.#status = 1;
    this.#stop(why);
  }

  #stop(why: string): void {
    if (this.#isStopping) return;
    this.#isStopping = true;
    note(why);
    void this.#worker?.close({ timeout: this.#flags.shutdownMs });
    this.#pool.drain();
  }

  #noteRetry(text: string): void {
    if (performance.now() < this.#nextRetryNoteMs) return;
    this.#nextRetryNoteMs = performance.now() + RETRY_NOTE_MS;
    note(text);
  }
}

function note(text: string): void {
  console.error(`carillon-worker: ${text}`);
}
