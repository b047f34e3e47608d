/** Notes that explain to a waiting user why a run is not making progress. */
import { parseItems, parseReply } from '../../client/client.ts';
import type { Holder } from '../../executors/executor.ts';
import { blockerOf, type Lacking, waitWords } from '../../jobs/lack-words.ts';
import { type Blocker, holderWords } from '../../jobs/outcome-words.ts';
import { type Document, type Session, textOf } from './client-command.ts';
import { duration } from './output.ts';

/** Explains why a run is pending, and suggests a command that shows more. */
export function waitText(
  {
    reason,
    why,
    blocked_by: blocker,
  }: { readonly reason?: unknown; readonly why?: unknown; readonly blocked_by?: unknown },
  where: string,
): string {
  // Older servers send only the reason code.
  const words = typeof why === 'string' ? why : `waits ${waitWords(String(reason), UNKNOWN)}`;
  const command = COMMANDS[(blocker as Blocker | undefined) ?? blockerOf(String(reason), UNKNOWN)];
  return command === undefined ? words : `${words}; see: ${command}${where}`;
}

/** The command to suggest for each kind of wait. Others, such as a pause, have no further details. */
const COMMANDS: Readonly<Partial<Record<Blocker, string>>> = {
  limit: 'carillon limit list',
  rate: 'carillon limit list',
  blackout: 'carillon calendar list',
  executor: 'carillon node list',
  node: 'carillon cluster members',
  slot: 'carillon cluster members',
};

const UNKNOWN: Lacking = { lack: undefined, tags: null, nodes: null };

/** Returns undefined unless the run is waiting for a retry. */
export function nextTryText({ next_try_at: next }: Document, nowMs: number): string | undefined {
  if (typeof next !== 'string') return undefined;
  const waitMs = Date.parse(next) - nowMs;
  return waitMs > 0 ? `next try in ${duration(waitMs)}` : 'next try is due';
}

/** Delay before the first note. A run can wait ten minutes for a free slot. */
const SILENT_MS = 3_000;

/** The poll interval doubles up to this limit. */
const LOOK_MS_MAX = 60_000;

/** Call `end` when the run has finished. */
export function noteWaiting(
  session: Pick<Session, 'ask' | 'note' | 'where'>,
  name: string,
  silentMs = SILENT_MS,
): { end(): void } {
  let isOver = false;
  let told: string | undefined;
  let delayMs = silentMs;
  const look = async () => {
    // Ignore errors: the main request is still open and will report them.
    const why = await whyWaiting(session, name).catch(() => undefined);
    if (isOver) return;
    if (why !== undefined && why !== told) session.note(why);
    told = why ?? told;
    delayMs = Math.min(2 * delayMs, LOOK_MS_MAX);
    timer = setTimeout(look, delayMs).unref();
  };
  let timer = setTimeout(look, silentMs).unref();
  return {
    end() {
      isOver = true;
      clearTimeout(timer);
    },
  };
}

async function whyWaiting(session: Pick<Session, 'ask' | 'where'>, name: string): Promise<string | undefined> {
  const runs = parseItems(await session.ask({ operation: 'runs', name, query: { _end: '100' } }));
  const byHand = runs.filter(({ cause }) => cause === 'hand');
  const open = byHand.find(({ state }) => state === 'pending') ?? byHand.find(({ state }) => state === 'running');
  if (open === undefined) return undefined;
  const id = textOf(open['id']);
  const run = parseReply(await session.ask({ operation: 'run-get', id }));
  const why = run['state'] === 'pending' ? waitText(run, session.where) : holderText(run, id, session.where);
  return why && `run ${id} ${why}`;
}

/** Explains that a leftover process keeps an execution's output open. Returns undefined if none does. */
function holderText(run: Readonly<Record<string, unknown>>, id: string, where: string): string | undefined {
  const executions = run['executions'] as readonly { readonly waits_for?: Holder; readonly node_name?: unknown }[];
  const held = executions.find(({ waits_for: holder }) => holder !== undefined);
  if (held?.waits_for === undefined) return undefined;
  const remedy = `stop the run with: carillon run stop ${id}${where}; or let that process write elsewhere`;
  return `is still running on ${textOf(held.node_name)}: ${holderWords(held.waits_for)}; ${remedy}`;
}

/** Long enough for the cluster to detect a failed node. */
const UNHEARD_MS = 10_000;

/**
 * While following output, notes once if the run is silent because it has not started or its node is unreachable. Call
 * the returned function on every event.
 */
export function noteSilence(
  session: Pick<Session, 'ask' | 'note' | 'where'>,
  id: string,
  silentMs = UNHEARD_MS,
): () => void {
  let isTold = false;
  const look = async () => {
    // Ignore errors: the main request is still open and will report them.
    const why = await whySilent(session, id).catch(() => undefined);
    isTold = why !== undefined;
    if (isTold) session.note(`run ${id} ${why}`);
    else {
      // An event may have rearmed the timer in the meantime.
      clearTimeout(timer);
      timer = lookAfter(silentMs);
    }
  };
  // The timer must not keep the process alive.
  const lookAfter = (ms: number) => setTimeout(look, ms).unref();
  let timer = lookAfter(Math.min(silentMs, SILENT_MS));
  return () => void (isTold || timer.refresh());
}

async function whySilent({ ask, where }: Pick<Session, 'ask' | 'where'>, id: string): Promise<string | undefined> {
  const run = parseReply(await ask({ operation: 'run-get', id }));
  if (run['state'] === 'pending') return waitText(run, where);
  const held = holderText(run, id, where);
  if (held !== undefined) return held;
  const executions = run['executions'] as readonly { readonly outcome: unknown; readonly node: unknown }[];
  const nodes = executions.filter(({ outcome }) => outcome === null).map(({ node }) => node);
  if (nodes.length === 0) return undefined;
  const members = parseItems(await ask({ operation: 'members' }));
  const gone = members.find((member) => nodes.includes(member['node']) && member['is_alive'] === false);
  return (
    gone && `was running on ${textOf(gone['Name'])}, which is unreachable: it will be marked lost in about a minute`
  );
}
