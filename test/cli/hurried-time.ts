/** Loaded into a command by `--import`: its pauses of up to a second are over at once, and no other time passes for it. */
const PAUSE_MS_MAX = 1_000;

const { setTimeout: realTimeout } = globalThis;
let nowMs = 0;

performance.now = () => nowMs;
Object.assign(globalThis, {
  setTimeout(run: (...args: unknown[]) => void, delayMs = 0, ...args: unknown[]) {
    if (delayMs > PAUSE_MS_MAX) return realTimeout(run, delayMs, ...args);
    nowMs += delayMs;
    return realTimeout(run, 0, ...args);
  },
});
