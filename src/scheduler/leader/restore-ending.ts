/**
 * Ends what was open in a backup, once all its rows are here: nobody knows what has become of it. Attempts are lost and waits are
 * missed, both `restored`, and nothing of it is tried again. Then the cluster may begin.
 */

import type { AskOutcome } from '../../actors/actor.ts';
import { UNKNOWN_FINISH } from '../../jobs/execution.ts';
import { partsOfRun, uidOfExecution } from '../../jobs/ids.ts';
import type { RaftAnswer } from '../../raft/raft-protocol.ts';
import { jobRow } from '../state/applying.ts';
import { COMMAND_ITEMS_MAX, type Command } from '../state/command.ts';
import { quarantineOf } from '../state/quarantine.ts';
import { RESTORED } from '../state/restored.ts';
import type { WaitRow } from '../state/rows.ts';
import type { State } from '../state/state.ts';
import { isAppended } from './calls.ts';
import type { Leader } from './leader.ts';
import { scanAll } from './sweep.ts';

/** What was proposed last is applied by then, mostly; what is ended twice is ended once. */
const AGAIN_MS = 50;
/** So long nodes have to bring results. In a recovered cluster its server, which could commit none since the others were lost, has some. */
const HEARD_MS = 2_000;

export class RestoreEnding {
  readonly #state: State;
  readonly #leader: Leader;
  #isBusy = false;
  #hasHeard = false;

  constructor(state: State, leader: Leader) {
    this.#state = state;
    this.#leader = leader;
  }

  /** This server leads from now on, or no longer. */
  restart(): void {
    this.#isBusy = false;
    this.#hasHeard = false;
  }

  look(): void {
    const { restoring } = this.#state.meta;
    if (this.#isBusy || restoring?.isComplete !== true) return;
    this.#isBusy = true;
    if (this.#hasHeard || restoring.rows > 0) return this.#end();
    this.#hasHeard = true;
    this.#leader.after(HEARD_MS, () => this.#end());
  }

  #end(): void {
    const open: string[] = [];
    const waits: Pick<WaitRow, 'run' | 'ordinal'>[] = [];
    const take = (read: () => void) => this.#leader.inTurn(read)();
    scanAll(
      this.#state,
      [
        ['open/', 'open0'],
        ['wait/', 'wait0'],
      ],
      ({ key, row }) => {
        if (row.type === 'open') open.push(key.slice('open/'.length));
        // Those of a job that was being deleted go with the rest of its rows.
        else if (row.type === 'wait' && jobRow(this.#state, partsOfRun(row.run)[0]) !== undefined)
          waits.push({ run: row.run, ordinal: row.ordinal });
      },
      (error) =>
        take(() => {
          if (error !== null) throw error;
          this.#propose(this.#commands(open, waits));
        }),
    );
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
    const commands: Command[] = [
      ...parts(finishes).map((part): Command => ({ type: 'finish', nowMs, finishes: part })),
      ...parts(expiring).map((part): Command => ({ type: 'expire', nowMs, waits: part, isRestored: true })),
    ];
    return commands.length > 0 ? commands : [{ type: 'end-restore', nowMs }];
  }

  /** One after another, since there may be more than the log takes at once. */
  #propose([first, ...rest]: readonly Command[]): void {
    const again = () => {
      this.#isBusy = false;
      this.look();
    };
    if (first === undefined) return this.#leader.after(AGAIN_MS, again);
    this.#leader.propose(first, (outcome: AskOutcome<RaftAnswer>) => {
      if (isAppended(outcome)) this.#propose(rest);
      else this.#leader.after(AGAIN_MS, again);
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
