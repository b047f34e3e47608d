/**
 * Finishes a restore by ending the backup's active runs, whose real outcome is unknown. Running attempts become lost
 * and waiting runs missed, both with the reason `restored`, and none is retried. Then the cluster resumes.
 */

import type { AskOutcome } from '../../actors/actor.ts';
import { UNKNOWN_FINISH } from '../../jobs/execution.ts';
import { partsOfRun, uidOfExecution } from '../../jobs/ids.ts';
import type { RaftAnswer } from '../../raft/model/raft-protocol.ts';
import { jobRow } from '../state/core/apply-context.ts';
import { quarantineOf } from '../state/core/quarantine.ts';
import type { State } from '../state/core/state.ts';
import { COMMAND_ITEMS_MAX, type Command } from '../state/model/command.ts';
import { RESTORED } from '../state/model/meta-fields.ts';
import type { StateRow, WaitRow } from '../state/model/rows.ts';
import { isAppended } from './client-requests.ts';
import { afterRead, type Leader } from './leader.ts';

/** Delay before the next scan. The last proposals are usually applied by then; ending a run twice is harmless. */
const RETRY_MS = 50;
/** Time for nodes to deliver results. A recovered server may hold some that it could not commit without a quorum. */
const RESULTS_GRACE_MS = 2_000;

const OPEN = { from: 'open/', to: 'open0' };
const WAITS = { from: 'wait/', to: 'wait0' };
const PAGE_ROWS = 1_000;

export class RestoreFinisher {
  readonly #state: State;
  readonly #leader: Leader;
  #isBusy = false;
  #hasWaited = false;

  constructor(state: State, leader: Leader) {
    this.#state = state;
    this.#leader = leader;
  }

  restart(): void {
    this.#isBusy = false;
    this.#hasWaited = false;
  }

  poll(): void {
    const { restoring } = this.#state.meta;
    if (this.#isBusy || restoring?.isComplete !== true) return;
    this.#isBusy = true;
    if (this.#hasWaited || restoring.rows > 0) return this.#end();
    this.#hasWaited = true;
    this.#leader.after(RESULTS_GRACE_MS, () => this.#end());
  }

  /** Ends the attempts and then the waits, a page at a time, since a queue may have millions of runs. */
  #end(from = OPEN.from, hasEnded = false): void {
    const range = from < WAITS.from ? OPEN : WAITS;
    const onRows = afterRead(
      this.#leader,
      (rows: readonly { key: string; row: StateRow }[], nextFrom: string | null) => {
        const open = rows.flatMap(({ key, row }) => (row.type === 'open' ? [key.slice(OPEN.from.length)] : []));
        // A deleted job's waiting runs are removed together with its other rows.
        const waits = rows.flatMap(({ row }) =>
          row.type === 'wait' && jobRow(this.#state, partsOfRun(row.run)[0]) !== undefined
            ? [{ run: row.run, ordinal: row.ordinal }]
            : [],
        );
        const commands = this.#commands(open, waits);
        const next = nextFrom ?? (range === OPEN ? WAITS.from : null);
        const isEnding = hasEnded || commands.length > 0;
        if (next !== null) return this.#propose(commands, () => this.#end(next, isEnding));
        // The restore is over once a whole scan has found nothing to end.
        const last: Command[] = isEnding ? commands : [{ type: 'end-restore', nowMs: this.#leader.nowMs }];
        this.#propose(last, () => this.#scanAgain());
      },
    );
    this.#state.scan({ from, to: range.to, limit: PAGE_ROWS }, onRows);
  }

  #commands(open: readonly string[], waits: readonly Pick<WaitRow, 'run' | 'ordinal'>[]): Command[] {
    const { nowMs } = this.#leader;
    // A run that cannot be ended must not hold up the restore.
    const canEnd = (uid: string | undefined, command: Command['type']): boolean =>
      uid === undefined || quarantineOf(this.#state, uid)?.commands.includes(command) !== true;
    const expiring = waits.filter(({ run }) => canEnd(partsOfRun(run)[0], 'expire'));
    const finishes = open
      .filter((execution) => canEnd(uidOfExecution(execution), 'finish'))
      .map((execution) => ({ ...LOST, execution, finishedAtMs: nowMs }));
    return [
      ...parts(finishes).map((part): Command => ({ type: 'finish', nowMs, finishes: part })),
      ...parts(expiring).map((part): Command => ({ type: 'expire', nowMs, waits: part, isRestored: true })),
    ];
  }

  /** Proposes the commands one at a time, since there may be more than the log accepts at once. */
  #propose([first, ...rest]: readonly Command[], done: () => void): void {
    if (first === undefined) return done();
    this.#leader.propose(first, (outcome: AskOutcome<RaftAnswer>) => {
      if (isAppended(outcome)) this.#propose(rest, done);
      else this.#scanAgain();
    });
  }

  #scanAgain(): void {
    this.#leader.after(RETRY_MS, () => {
      this.#isBusy = false;
      this.poll();
    });
  }
}

const LOST = { ...UNKNOWN_FINISH, outcome: 'lost', reason: RESTORED } as const;

function parts<Item>(items: readonly Item[]): Item[][] {
  const count = Math.ceil(items.length / COMMAND_ITEMS_MAX);
  return Array.from({ length: count }, (_, part) =>
    items.slice(part * COMMAND_ITEMS_MAX, (part + 1) * COMMAND_ITEMS_MAX),
  );
}
