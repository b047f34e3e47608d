/** V8 settings that a running process can change. They apply to all its threads. */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import type { Heap } from './heap-growth.ts';

/** For a command that streams data: V8 would let about 100 MB of garbage accumulate. */
export function keepHeapSmall(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
  systemHeap.setGrowth(50);
}

export const systemHeap: Heap = {
  usedBytes: () => getHeapStatistics().used_heap_size,
  setGrowth: (percent) => setFlagsFromString(`--heap-growing-percent=${percent}`),
};
