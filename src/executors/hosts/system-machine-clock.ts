/** A monotonic clock shared by all processes on this machine. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1_000_000;
}

/** Converts a `performance.now()` time of this process to the machine clock. */
export function toMachineMs(monotonicMs: number): number {
  return Math.max(0, monotonicMs - performance.now() + machineMs());
}
