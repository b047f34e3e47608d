/** The scenarios that both guides use. In a step, `boom()` throws, and `hang()` never returns. */
import type { Side } from './side.ts';

/** Runs the steps as the attempts of one run, which is enqueued with `options`. */
export async function attemptsOf(side: Side, steps: readonly string[], options = '') {
  await side.script('run', ...steps);
  side.work();
  const { state, waits } = await side.finish(await side.enqueue('run', options));
  return { state, attempts: (await side.attempts()).length, waits };
}

/** Returns the values that the steps have passed to `see`. */
export async function seenBy(side: Side, steps: readonly string[], options = '') {
  await attemptsOf(side, steps, options);
  return side.read('seen');
}

/** One run throws. The worker of another run is killed this many times, and then its handler succeeds. */
export async function errorAndKills(side: Side, kills: number, options = '') {
  await side.script('throws', 'boom()');
  await side.script('killed', ...Array(kills).fill('hang()'), '');
  side.work();
  await side.finish(await side.enqueue('throws', options));
  const throws = (await side.attempts()).length;
  const id = await side.enqueue('killed', options);
  for (let kill = 1; kill <= kills; kill += 1) await side.replaceWorker(throws + kill);
  const { state } = await side.finish(id);
  return { throws, killed: (await side.attempts()).length - throws, state };
}

/** Forty runs fail once. Returns whether their waits reach both halves of the range, and stay within it. */
export async function spreadOf(side: Side, [low, high]: readonly [number, number], options = '') {
  const ids: string[] = [];
  for (let number = 0; number < 40; number += 1) {
    await side.script(`run-${number}`, 'boom()', '');
    ids.push(await side.enqueue(`run-${number}`, options));
  }
  side.work();
  const waits: number[] = [];
  for (const id of ids) waits.push(...(await side.finish(id)).waits);
  const halves = new Set(waits.map((wait) => wait < (low + high) / 2));
  return { isSpread: halves.size === 2, outside: waits.filter((wait) => wait < low || wait > high) };
}

/** Enqueues the payloads with their options, and then returns the order in which one worker starts them. */
export async function orderOf(side: Side, runs: Readonly<Record<string, string>>) {
  for (const [payload, options] of Object.entries(runs)) await side.enqueue(payload, options);
  side.work();
  return side.untilAttempts(Object.keys(runs).length);
}

/** Returns the payloads that the handler has seen once a run that is enqueued now has ended. */
export async function drain(side: Side) {
  await side.finish(await side.enqueue('last'));
  return (await side.attempts()).filter((payload) => payload !== 'last');
}

/** Returns how many runs of a schedule that is due every second wait after five seconds without a worker. */
export async function pileOf(side: Side) {
  await side.until('a run is waiting', async () => (await side.waiting()) || undefined);
  await passTime(5_000);
  const waiting = await side.waiting();
  return waiting > 1 ? 'several' : waiting;
}

/** The other systems have no clock that a test could advance. */
export async function passTime(ms: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, ms));
}
