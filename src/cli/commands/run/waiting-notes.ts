/** Notes on stderr that tell a waiting user why a run has not started or prints nothing. */

import type { WholeRun } from '../../../api/runs/schemas.ts';
import type { Blocker } from '../../../jobs/runs/blockers.ts';
import { describeOutputHolder } from '../../../jobs/runs/describe-outcome.ts';
import { describeWait, type WaitContext } from '../../../jobs/runs/describe-wait.ts';
import { duration } from '../common/output.ts';
import { answerOf, cellText, itemsOf, type Session } from '../common/session.ts';

/** Explains why a run is pending, and suggests a command that shows more. */
export function waitText(
  { reason, why, blocked_by: blocker }: Partial<Pick<WholeRun, 'reason' | 'why' | 'blocked_by'>>,
  where: string,
): string {
  // If the run could not be read again, only the reason code from its start is known.
  const words = typeof why === 'string' ? why : `waits ${describeWait(String(reason), UNKNOWN)}`;
  const cause = typeof why === 'string' ? blocker : (BLOCKERS_BY_REASON[String(reason)] ?? 'slot');
  const command = cause && COMMANDS[cause];
  return command === undefined ? words : `${words}; see: ${command}${where}`;
}

/** The command to suggest for each thing that can block a run. For the rest, such as a pause, no command shows more. */
const COMMANDS: Readonly<Partial<Record<Blocker, string>>> = {
  limit: 'carillon limit list',
  rate: 'carillon limit list',
  blackout: 'carillon calendar list',
  executor: 'carillon node list',
  node: 'carillon cluster members',
  slot: 'carillon cluster members',
};

const BLOCKERS_BY_REASON: Readonly<Record<string, Blocker>> = { overlap: 'overlap', limit: 'limit' };
const UNKNOWN: WaitContext = { lack: undefined, tags: null, nodes: null };

export function nextTryText(
  { next_try_at: next }: Partial<Pick<WholeRun, 'next_try_at'>>,
  nowMs: number,
): string | undefined {
  if (typeof next !== 'string') return undefined;
  const waitMs = Date.parse(next) - nowMs;
  return waitMs > 0 ? `next try in ${duration(waitMs)}` : 'next try is due';
}

/** How long a run may wait before the first note explains why. It could wait ten minutes for a free slot. */
const FIRST_NOTE_MS = 3_000;

/** The poll interval doubles up to this limit. */
const POLL_MS_MAX = 60_000;

/** Prints notes on why the job's manual run has not started or finished. Call `end` when the run has finished. */
export function noteWaiting(
  session: Pick<Session, 'ask' | 'note' | 'where'>,
  name: string,
  silentMs = FIRST_NOTE_MS,
): { end(): void } {
  let isOver = false;
  let lastNote: string | undefined;
  let delayMs = silentMs;
  const poll = async () => {
    // Ignore errors: the main request is still open and will report them.
    const why = await whyWaiting(session, name).catch(() => undefined);
    if (isOver) return;
    if (why !== undefined && why !== lastNote) session.note(why);
    lastNote = why ?? lastNote;
    delayMs = Math.min(2 * delayMs, POLL_MS_MAX);
    timer = setTimeout(poll, delayMs).unref();
  };
  let timer = setTimeout(poll, silentMs).unref();
  return {
    end() {
      isOver = true;
      clearTimeout(timer);
    },
  };
}

async function whyWaiting(session: Pick<Session, 'ask' | 'where'>, name: string): Promise<string | undefined> {
  const runs = itemsOf(await session.ask({ operation: 'runs', name, query: { _end: '100' } }));
  const manual = runs.filter(({ cause }) => cause === 'hand');
  const open = manual.find(({ state }) => state === 'pending') ?? manual.find(({ state }) => state === 'running');
  if (open === undefined) return undefined;
  const { id } = open;
  const run = answerOf(await session.ask({ operation: 'run-get', id }));
  const why = run.state === 'pending' ? waitText(run, session.where) : holderText(run, id, session.where);
  return why && `run ${id} ${why}`;
}

/** Explains that a leftover process keeps an attempt's output open. Returns undefined if none does. */
function holderText(run: WholeRun, id: string, where: string): string | undefined {
  const blocked = run.executions.find(({ waits_for: holder }) => holder !== undefined);
  if (blocked?.waits_for === undefined) return undefined;
  const remedy = `cancel the run with: carillon run cancel ${id}${where}; or let that process write elsewhere`;
  return `is still running on ${cellText(blocked.node_name)}: ${describeOutputHolder(blocked.waits_for)}; ${remedy}`;
}

/** Long enough for the cluster to detect a failed node. */
const UNREACHABLE_MS = 10_000;

/**
 * While output is being followed, prints one note if the run is silent because it has not started or its node is
 * unreachable. Call the returned function on every event.
 */
export function noteSilence(
  session: Pick<Session, 'ask' | 'note' | 'where'>,
  id: string,
  silentMs = UNREACHABLE_MS,
): () => void {
  let isNoted = false;
  const poll = async () => {
    // Ignore errors: the main request is still open and will report them.
    const why = await whySilent(session, id).catch(() => undefined);
    isNoted = why !== undefined;
    if (isNoted) session.note(`run ${id} ${why}`);
    else {
      // An event may have rearmed the timer in the meantime.
      clearTimeout(timer);
      timer = pollAfter(silentMs);
    }
  };
  const pollAfter = (ms: number) => setTimeout(poll, ms).unref();
  let timer = pollAfter(Math.min(silentMs, FIRST_NOTE_MS));
  return () => void (isNoted || timer.refresh());
}

async function whySilent({ ask, where }: Pick<Session, 'ask' | 'where'>, id: string): Promise<string | undefined> {
  const run = answerOf(await ask({ operation: 'run-get', id }));
  if (run.state === 'pending') return waitText(run, where);
  const blocked = holderText(run, id, where);
  if (blocked !== undefined) return blocked;
  const nodes = run.executions.filter(({ outcome }) => outcome === null).map(({ node }) => node);
  if (nodes.length === 0) return undefined;
  const members = itemsOf(await ask({ operation: 'members' }));
  const gone = members.find((member) => nodes.includes(member.node) && member.is_alive === false);
  return (
    gone && `was running on ${cellText(gone.Name)}, which is unreachable: it will be marked lost in about a minute`
  );
}
