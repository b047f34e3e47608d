// A task pool with a fixed number of slots ("lanes"). Tests with real nodes mostly wait, so an extra slot runs them while
// the CPUs are idle, and a background slot gives the remaining idle time to tests that only compute.
import { availableParallelism, cpus } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';

export const WIDTH = Math.min(2, availableParallelism());
const SAMPLE_MS = 3_000;
/** More than half of two cores must be free: a cluster that is short of CPU time loses its leader. */
const BUSY_CORES_MAX = 0.8;

/**
 * Runs all tasks in order, `width` at a time, and one more if `mostlyWaits` accepts it and the machine is quiet. Meanwhile,
 * the tasks that `onlyComputes` accepts run in the background, one at a time. The other lanes take what is left of them.
 */
export async function runInLanes(
  tasks,
  { width, run, mostlyWaits = () => false, onlyComputes = () => false, isQuiet = sampleQuiet },
) {
  const waiting = tasks.filter((task) => !onlyComputes(task));
  const computing = tasks.filter(onlyComputes);
  const lane = async () => {
    while (waiting.length + computing.length > 0) await run(waiting.shift() ?? computing.shift());
  };
  const backgroundLane = async () => {
    while (waiting.length > 0 && computing.length > 0) await run(computing.shift(), { isBackground: true });
  };
  const extraLane = async () => {
    while (waiting.some(mostlyWaits))
      if ((await isQuiet()) && waiting.length > 0 && mostlyWaits(waiting[0])) await run(waiting.shift());
  };
  await Promise.all([...Array.from({ length: width }, lane), extraLane(), backgroundLane()]);
}

/** Time at a lowered priority (`nice`) counts as free. A system that reports no CPU times is never quiet. */
async function sampleQuiet() {
  const before = cpuTimes();
  await pause(SAMPLE_MS);
  const after = cpuTimes();
  return after.freeMs > before.freeMs && after.busyMs - before.busyMs < BUSY_CORES_MAX * SAMPLE_MS;
}

function cpuTimes() {
  const sum = (read) => cpus().reduce((total, { times }) => total + read(times), 0);
  return { busyMs: sum(({ user, sys, irq }) => user + sys + irq), freeMs: sum(({ idle, nice }) => idle + nice) };
}
