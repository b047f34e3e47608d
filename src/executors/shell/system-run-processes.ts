import { isStartedBy, isThere, membersOf, type ProcessFacts, readProcess, signal } from '../hosts/system-processes.ts';

/** The processes of one run: its leader, and all that this has started. */
export class RunProcesses {
  readonly #execution: string;
  readonly #nodePid: string;
  /** Null until it runs. */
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
    return facts === undefined ? isThere(this.leader) : !facts.isZombie;
  }

  /** But for those who have left session and parents. */
  membersIn(processes: readonly ProcessFacts[]): readonly ProcessFacts[] {
    return this.leader === null || this.#isNumberTaken ? [] : membersOf(this.leader, processes);
  }

  allIn(processes: readonly ProcessFacts[]): readonly ProcessFacts[] {
    const started = processes.filter((one) => isStartedBy(one, this.#execution, this.#nodePid));
    return [...new Set([...this.membersIn(processes), ...started])];
  }

  /** Whether somebody is left in the group of the leader. Daemons have groups of their own. */
  get hasGroup(): boolean {
    return this.leader !== null && !this.#isNumberTaken && isThere(-this.leader);
  }

  /** To the group, and to those `others` who have left it. */
  signal(name: NodeJS.Signals, others: readonly ProcessFacts[] = []): void {
    if (this.leader !== null && !this.#isNumberTaken) signal(-this.leader, name);
    for (const { pid, group } of others) if (group !== this.leader) signal(pid, name);
  }

  /** The system gives the number of a leader anew once nothing of its group and session is left. */
  get #isNumberTaken(): boolean {
    return this.hasLeaderEnded && this.leader !== null && isThere(this.leader);
  }
}
