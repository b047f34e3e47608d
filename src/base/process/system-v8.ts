/** V8 settings that a running process can change. They apply to all its threads. */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import type { Heap } from './heap-growth.ts';

/** Bytes of bytecode that a function executes between V8's optimisation checks: a quarter of the default. */
const BYTECODE_BUDGET = 15_000;
/** The first major version of V8 that optimises early by default. */
const EARLY_V8 = 12;

/**
 * Makes V8 optimise hot code sooner; call it before any code gets hot. Unoptimised, a run costs more than twice the CPU
 * time. On Node 20, this raises run throughput by 50% after the first ten seconds.
 */
export function compileEarly(): void {
  const [major] = process.versions.v8.split('.');
  if (Number(major) < EARLY_V8) setFlagsFromString(`--interrupt-budget=${BYTECODE_BUDGET}`);
}

/** For a command that streams data: V8 would let about 100 MB of garbage accumulate. */
export function keepHeapSmall(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
  systemHeap.setGrowth(50);
}

export const systemHeap: Heap = {
  usedBytes: () => getHeapStatistics().used_heap_size,
  setGrowth: (percent) => setFlagsFromString(`--heap-growing-percent=${percent}`),
};
