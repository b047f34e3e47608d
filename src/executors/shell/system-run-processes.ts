import {
  isStartedBy,
  membersOf,
  type ProcessInfo,
  processExists,
  readProcess,
  signal,
} from '../hosts/system-processes.ts';

/** The processes of one run: its leader and all descendants. */
export class RunProcesses {
  readonly #execution: string;
  readonly #nodePid: string;
  /** Null until started. */
  leader: number | null = null;
  hasLeaderEnded = false;

  constructor(execution: string, nodePid: string) {
    this.#execution = execution;
    this.#nodePid = nodePid;
  }

  /** Asks the kernel, which knows of an exit before the launcher reports it. */
  get isLeaderRunning(): boolean {
    if (this.leader === null || this.hasLeaderEnded) return false;
    const facts = readProcess(this.leader);
    return facts === undefined ? processExists(this.leader) : !facts.isZombie;
  }

  /** Excludes processes that have left the session and lost their parent. */
  membersIn(processes: readonly ProcessInfo[]): readonly ProcessInfo[] {
    return this.leader === null || this.#isPidReused ? [] : membersOf(this.leader, processes);
  }

  allIn(processes: readonly ProcessInfo[]): readonly ProcessInfo[] {
    const started = processes.filter((one) => isStartedBy(one, this.#execution, this.#nodePid));
    return [...new Set([...this.membersIn(processes), ...started])];
  }

  /** Whether any process is left in the leader's group. Daemons have their own groups. */
  get hasGroup(): boolean {
    return this.leader !== null && !this.#isPidReused && processExists(-this.leader);
  }

  /** Signals the group, and those of `others` that have left it. */
  signal(name: NodeJS.Signals, others: readonly ProcessInfo[] = []): void {
    if (this.leader !== null && !this.#isPidReused) signal(-this.leader, name);
    for (const { pid, group } of others) if (group !== this.leader) signal(pid, name);
  }

  /** The kernel may reuse the leader's PID once its group and session are empty. */
  get #isPidReused(): boolean {
    return this.hasLeaderEnded && this.leader !== null && processExists(this.leader);
  }
}
