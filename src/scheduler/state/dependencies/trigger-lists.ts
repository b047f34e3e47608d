/**
 * Each job has a FIFO list of its ends whose children have yet to be notified. A run may have a thousand children, so an
 * entry notifies only some, and the list's timer continues. Lists take turns: a long one delays only its own children.
 *
 *   a step ends ─► trigger/<uid>/<n> ─► the end of the entry ─► timer ─► timer ─► gone
 */
import { partsOfRun } from '../../../jobs/ids.ts';
import { forbidsOverlap } from '../../../jobs/job.ts';
import { type ApplyContext, jobRow, statusRow } from '../core/apply-context.ts';
import { contain } from '../core/quarantine.ts';
import { addTimer, removeTimer } from '../core/timers.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { timerId } from '../model/timer-kinds.ts';
import type { StepEnd, TriggerListRow, TriggerRow } from '../model/workflow-rows.ts';

/** No job has this uid. Its list holds the ends from before a conversion, which precede all others. */
export const CONVERTED_LIST = '0-0';
const STARTED_PER_ENTRY = 40;
const STEPS_PER_ENTRY = 500;
const EMPTY: TriggerListRow = { type: 'triggers', first: 0, next: 0 };

/** Returns the children that did not fit into this entry. */
type Notify = (trigger: TriggerRow) => readonly string[];

export function appendTrigger(applying: ApplyContext, uid: string, ended: StepEnd, children: readonly string[]): void {
  const { state } = applying;
  const list = listOf(applying, uid) ?? EMPTY;
  state.create(keys.trigger(uid, list.next), { type: 'trigger', ended, children });
  state.put(keys.triggers(uid), { ...list, next: list.next + 1 });
  addTurn(applying, uid);
}

export function onTriggerTimer(applying: ApplyContext, id: string): void {
  const [uid] = partsOfRun(id);
  // A list that gets no turn keeps its timer, and so comes first the next time.
  applying.events.push({ type: 'later', id, atMs: listOf(applying, uid)?.timerMs ?? null });
  addTurn(applying, uid);
}

/** Call at the end of an entry. Each turn handles a list's oldest end, and may add further turns. */
export function drainTriggers(applying: ApplyContext, notify: Notify): void {
  const { state, work, loggedMs } = applying;
  const turns = work.triggerTurns;
  if (turns === undefined) return;
  const isConverted = state.has(keys.triggers(CONVERTED_LIST));
  for (const uid of turns)
    if (state.meta.restoring === undefined && mayStartChild(applying) && isConverted === (uid === CONVERTED_LIST))
      contain(applying, undefined, () => takeTurn(applying, uid, notify));
  for (const uid of new Set(turns))
    contain(applying, undefined, () => {
      const list = listOf(applying, uid);
      if (list === undefined || list.timerMs !== undefined) return;
      state.put(keys.triggers(uid), { ...list, timerMs: loggedMs });
      addTimer(applying, timerId('triggers', uid), loggedMs);
    });
}

function takeTurn(applying: ApplyContext, uid: string, notify: Notify): void {
  const { state } = applying;
  const number = listOf(applying, uid)?.first;
  if (number === undefined) return;
  const trigger = state.get(keys.trigger(uid, number)) as TriggerRow;
  const children = notify(trigger);
  if (children.length > 0) state.put(keys.trigger(uid, number), { ...trigger, children });
  else state.delete(keys.trigger(uid, number));
  const { timerMs, ...list } = listOf(applying, uid) as TriggerListRow;
  if (timerMs !== undefined) removeTimer(applying, timerId('triggers', uid), timerMs);
  const first = children.length > 0 ? number : number + 1;
  if (first === list.next) return state.delete(keys.triggers(uid));
  state.put(keys.triggers(uid), { ...list, first });
  addTurn(applying, uid);
}

function listOf({ state }: ApplyContext, uid: string): TriggerListRow | undefined {
  return state.get(keys.triggers(uid));
}

function addTurn({ work }: ApplyContext, uid: string): void {
  work.triggerTurns ??= [];
  work.triggerTurns.push(uid);
}

export function mayStartChild({ work }: ApplyContext): boolean {
  return work.children < STARTED_PER_ENTRY && work.steps < STEPS_PER_ENTRY;
}

/** Calls `step` for as many children as the entry's budget allows, and returns the rest. */
export function forChildren(
  applying: ApplyContext,
  children: readonly string[],
  step: (child: JobRow) => void,
): readonly string[] {
  let done = 0;
  for (; done < children.length && mayStartChild(applying); done += 1) {
    const child = jobRow(applying.state, children[done] as string);
    if (child === undefined) {
      applying.work.children += 1;
      continue;
    }
    const counted = (): void => {
      countChild(applying, child);
      step(child);
    };
    // If `step` throws, the child is quarantined, so the second try only records the trigger as missed.
    if (!contain(applying, child.uid, counted)) contain(applying, child.uid, counted);
  }
  return children.slice(done);
}

/** Charges a child to the entry's budget, including the active runs that its overlap check examines. */
export function countChild({ state, work }: ApplyContext, { uid, job }: JobRow): void {
  work.children += 1 + (forbidsOverlap(job) ? statusRow(state, uid).openRuns : 0);
}
