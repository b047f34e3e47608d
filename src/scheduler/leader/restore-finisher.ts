/**
 * Finishes a restore by ending the backup's active runs, whose real outcome is unknown. Running attempts become lost
 * and waiting runs missed, both with the reason `restored`, and none is retried. Then the cluster resumes.
 * With `keepsWaiting`, only the attempts end.
 */

import { UNKNOWN_FINISH } from '../../jobs/execution.ts';
import { withError } from '../../jobs/runs/fingerprint.ts';
import { jobRow } from '../state/core/apply-context.ts';
import { quarantineOf } from '../state/core/quarantine.ts';
import type { State } from '../state/core/state.ts';
import { attemptsOfJob } from '../state/history/large-run.ts';
import { type Command, EXPIRIES_MAX, FINISHES_MAX } from '../state/model/command.ts';
import { RESTORED } from '../state/model/meta-fields.ts';
import { afterPrefix, keys, rangeOf } from '../state/model/row-keys.ts';
import { idsIn, OPEN_SECTIONS, SECTION } from '../state/model/run-index.ts';
import { findRun, waitOf } from '../state/model/run-lookup.ts';
import { isFannedOut, type WaitId, waitsOn } from '../state/model/run-row.ts';
import { scanAll } from './cache/leader-cache.ts';
import { afterRead, type Leader } from './leader.ts';
import { isAppended } from './proposals.ts';

/** Delay before the next scan. The last proposals are usually applied by then; ending a run twice is harmless. */
const RETRY_MS = 50;
/** Time for nodes to deliver results. A recovered server may hold some that it could not commit without a quorum. */
const RESULTS_GRACE_MS = 2_000;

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

  #end(): void {
    const [orphans, uids]: [string[], string[]] = [[], []];
    scanAll(
      this.#state,
      [rangeOf('open'), rangeOf('runs')],
      ({ key, row }) => (row.type === 'open' ? orphans.push(afterPrefix(key)) : uids.push(keys.uidAtEnd(key))),
      afterRead(this.#leader, () => this.#propose(this.#commands(orphans, uids))),
    );
  }

  /** Ends the attempts and then the waits. The restore is over once a whole scan has found nothing to end. */
  *#commands(orphans: readonly string[], uids: readonly string[]): Generator<Command, undefined> {
    const state = this.#state;
    const { nowMs } = this.#leader;
    // A run that cannot be ended must not hold up the restore.
    const able = (command: Command['type']): readonly string[] =>
      uids.filter((uid) => quarantineOf(state, uid)?.commands.includes(command) !== true);
    const attempts = able('finish').flatMap((uid) => [...attemptsOfJob(state, uid)].map(({ id }) => id));
    const finishes = [...orphans, ...attempts].map((execution) =>
      withError({ ...LOST, execution, finishedAtMs: nowMs }),
    );
    let isOver = finishes.length === 0;
    while (finishes.length > 0) yield { type: 'finish', nowMs, finishes: finishes.splice(0, FINISHES_MAX) };
    if (!isOver) return;
    if (state.meta.restoring?.keepsWaiting === true) {
      yield { type: 'end-restore', nowMs };
      return;
    }
    const waits: WaitId[] = [];
    // A deleted job's waiting runs are removed together with its other rows.
    for (const uid of able('expire').filter((one) => jobRow(state, one) !== undefined))
      for (const wait of waitsOfJob(state, uid)) {
        isOver = false;
        if (waits.push(wait) > EXPIRIES_MAX)
          yield { type: 'expire', nowMs, waits: waits.splice(0, EXPIRIES_MAX), isRestored: true };
      }
    yield isOver ? { type: 'end-restore', nowMs } : { type: 'expire', nowMs, waits, isRestored: true };
  }

  /** Proposes the commands one at a time, since a queue may have millions of runs. */
  #propose(commands: Iterator<Command, undefined>): void {
    const command = commands.next().value;
    if (command === undefined) return this.#scanAgain();
    this.#leader.propose(command, (outcome) => (isAppended(outcome) ? this.#propose(commands) : this.#scanAgain()));
  }

  #scanAgain(): void {
    this.#leader.after(RETRY_MS, () => {
      this.#isBusy = false;
      this.poll();
    });
  }
}

const LOST = { ...UNKNOWN_FINISH, outcome: 'lost', reason: RESTORED, reasonCode: RESTORED } as const;

/** Yields a key's runs in their order, which a retry of the kept failures then repeats. */
function* waitsOfJob(state: State, uid: string): Iterable<WaitId> {
  for (const prefix of OPEN_SECTIONS)
    for (const { run: id, ordinal } of idsIn(state, uid, { prefix })) {
      const run = ordinal === null ? findRun(state, id) : undefined;
      if (run === undefined || waitsOn(run, 'key')) continue;
      if (run.phase !== 'running') yield { run: id, ordinal: run.wait?.ordinal ?? null };
      for (let target = 0; isFannedOut(run) && target < run.targets; target += 1)
        if (waitOf(state, run, target) !== undefined) yield { run: id, ordinal: target };
    }
  yield* idsIn(state, uid, { prefix: SECTION.behind });
}
