/** Compares one node with BullMQ by usage pattern, in alternating rounds on warmed-up servers. */
import { type Figure, failureFigure } from '../figure.ts';
import {
  type BenchContext,
  discard,
  isSelected,
  pause,
  type SystemUnderTest,
  waitFor,
  watchCosts,
} from '../harness.ts';
import { orderItems } from '../payloads/order.ts';
import { labelOf, shareLabel, warmUpSecondsOf } from '../payloads/payloads.ts';
import { nowMs, type Payload, payloadOf } from '../queues/queue.ts';
import { findSides, type Side, type SideKey } from '../queues/sides.ts';
import { Rounds } from '../rounds.ts';
import { type HandlerContext, startBullMq, startCarillon } from './applications.ts';
import { PATTERNS, type Pattern, PLAIN } from './loads.ts';

interface Server {
  readonly side: Side;
  readonly system: SystemUnderTest;
}

const BENCHMARK = 'patterns';
const ITEMS = orderItems(300);
const SECONDS = 10;
const FIRST_WARM_UP_MS = 1_000;
const LATER_WARM_UP_MS = 500;
const WAIT_MS_MAX = 60_000;
const IDLE_MS = 100;
const IDLE_CPU_US_MAX = 20_000;

export async function patterns({ scale, progress }: BenchContext): Promise<Figure[]> {
  const keys: SideKey[] = ['bullmq', 'node'];
  if (scale.baselineDirectory !== null) keys.push('baseline-node');
  const { sides, missing } = await findSides(BENCHMARK, scale, keys);
  const loads = Object.entries(PATTERNS).filter(([name]) => isSelected(scale.loads, name));
  const rounds = new Rounds(BENCHMARK);
  const servers: Server[] = [];
  const failures = new Map<string, Figure>();
  try {
    for (const side of sides) servers.push({ side, system: await side.start([], []) });
    progress.step('patterns: warm-up');
    for (const server of servers) await measureRate(server, 'plain', PLAIN, 0, warmUpSecondsOf(scale));
    for (const [name, pattern] of loads)
      for (let round = 1; round <= scale.rounds; round += 1)
        for (const server of servers) {
          const label = labelOf(server.side.key, pattern.title);
          if (failures.has(label)) continue;
          progress.step(`patterns: ${name}, round ${round} of ${scale.rounds}, ${server.side.name}`);
          try {
            const warmUpMs = round === 1 ? FIRST_WARM_UP_MS : LATER_WARM_UP_MS;
            const perSecond = await measureRate(server, name, pattern, warmUpMs, scale.loadSeconds ?? SECONDS);
            rounds.add(label, { perSecond });
            progress.result({ benchmark: BENCHMARK, label, measures: { perSecond } });
          } catch (error) {
            const failure = failureFigure(BENCHMARK, label, error);
            failures.set(label, failure);
            progress.result(failure);
          }
        }
  } finally {
    for (const { system } of servers) await discard(system);
  }
  const isMeasured = (label: string): boolean => rounds.has(label) && !failures.has(label);
  const shares = loads.flatMap(([, { title }]) => {
    const labels = [labelOf('node', title), labelOf('bullmq', title)] as const;
    return labels.every(isMeasured) ? rounds.share(shareLabel(title), ...labels) : [];
  });
  return [...rounds.medians().filter(({ label }) => isMeasured(label)), ...shares, ...missing, ...failures.values()];
}

/** Returns the runs handled per second, once the queues are drained and the server is idle again. */
async function measureRate(
  { side, system }: Server,
  name: string,
  pattern: Pattern,
  warmUpMs: number,
  seconds: number,
): Promise<number> {
  const { queues = 1, callers = 32, backlog = 256 } = pattern;
  const errors: unknown[] = [];
  const onError = (error: unknown): void => void errors.push(error);
  const until = async (what: string, isMet: () => boolean | Promise<boolean>): Promise<void> => {
    if (!(await waitFor(() => errors.length > 0 || isMet(), WAIT_MS_MAX, 10)))
      throw new Error(`timed out waiting for ${what}`);
    if (errors.length > 0) throw errors[0];
  };
  let [sent, acknowledged, handled, perSecond, isOver] = [0, 0, 0, 0, false];
  const handle = async (payload: Payload, context: HandlerContext): Promise<object> => {
    await work(pattern, payload, context).catch(onError);
    if (pattern.fails === 'once' && context.attempt === 1) throw new Error(`order ${payload.customer} timed out`);
    handled += 1;
    if (pattern.fails === 'permanently') throw new Error(`order ${payload.customer} has no address`);
    return pattern.result ?? { ok: true };
  };
  const names = Array.from({ length: queues }, (_none, index) => `${name}-${index}`);
  const start = side.kind === 'carillon' ? startCarillon : startBullMq;
  const url = system.urls[0] ?? '';
  const { producers, close } = await start({ url, library: side.library, names, pattern, handle, onError });
  const enqueue = async (): Promise<void> => {
    await producers[sent % queues]?.({ ...payloadOf(sent++), items: ITEMS });
    acknowledged += 1;
  };
  const call = async (): Promise<void> => {
    while (!isOver) await (sent - handled >= backlog ? pause(2) : enqueue());
  };
  try {
    for (let caller = 0; caller < callers; caller += 1) call().catch(onError);
    await pause(warmUpMs);
    // While a large backlog is still growing, the rate is not steady.
    await until('the warm-up', () => handled > 0 && sent >= (pattern.backlog ?? 0));
    const [before, startedAtMs] = [handled, nowMs()];
    await pause(1_000 * seconds);
    await until('a run', () => handled > before);
    perSecond = (1_000 * (handled - before)) / (nowMs() - startedAtMs);
    isOver = true;
    await until('the remaining runs', () => handled >= sent && acknowledged === sent);
  } finally {
    isOver = true;
    let isClosed = false;
    close().then(() => {
      isClosed = true;
    }, onError);
    await until('the workers to close', () => isClosed);
  }
  if (handled !== sent) throw new Error(`${handled} of ${sent} runs were handled`);
  await until('an idle server', () => isIdle(system));
  return perSecond;
}

async function work(pattern: Pattern, { customer, items }: Payload, context: HandlerContext): Promise<void> {
  const { logLines = 0, progressReports = 0, workMs = 0 } = pattern;
  if (items?.length !== ITEMS.length) throw new Error('the handler received a wrong payload');
  for (let line = 0; line < logLines; line += 1)
    await context.log(`order ${customer}: step ${line} of the checkout is complete`);
  for (let step = 1; step <= progressReports; step += 1)
    await Promise.all([context.progress(25 * step), pause(workMs)]);
  if (workMs > 0) await pause(workMs);
}

async function isIdle(system: SystemUnderTest): Promise<boolean> {
  const costs = watchCosts(system);
  await pause(IDLE_MS);
  return Number(costs(1).nodeCpuUs) <= IDLE_CPU_US_MAX;
}
