/**
 * Preload this module into a node to check that the comparison detects a regression. The main thread then wastes a fifth
 * of the CPU time that the node and its run hosts use for their work.
 */
import { readFileSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';
import { readProcessInfo } from '../processes.ts';

const SHARE = 0.2;
const BUSY_INTERVAL_MS = 40;
/** Frequent wake-ups would by themselves cost an idle node more than the share. */
const IDLE_INTERVAL_MS = 1_000;
/** A node counts as busy from this share of a core. */
const BUSY_SHARE = 0.05;

/** Includes this module's bookkeeping. */
let wastedMs = 0;
let previousWorkMs = 0;

function waste(intervalMs: number): void {
  const { user, system } = process.cpuUsage();
  const startMs = threadCpuMs();
  const children = readFileSync('/proc/thread-self/children', 'utf8').split(' ').filter(Boolean).map(Number);
  const childrenMs = children.reduce((sum, pid) => sum + (readProcessInfo(pid)?.cpuMs ?? 0), 0);
  const workMs = (user + system) / 1_000 + childrenMs - wastedMs;
  const isBusy = workMs - previousWorkMs > BUSY_SHARE * intervalMs;
  previousWorkMs = workMs;
  const endMs = startMs + SHARE * workMs - wastedMs;
  let nowMs = threadCpuMs();
  for (; nowMs < endMs; nowMs = threadCpuMs()) spin(endMs - nowMs);
  wastedMs += nowMs - startMs;
  schedule(isBusy ? BUSY_INTERVAL_MS : Math.min(2 * intervalMs, IDLE_INTERVAL_MS));
}

function spin(durationMs: number): void {
  const endMs = performance.now() + durationMs;
  while (performance.now() < endMs);
}

function threadCpuMs(): number {
  // This makes the kernel update the statistics, which otherwise lag by up to a clock tick.
  process.cpuUsage();
  return Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'utf8'), 10) / 1e6;
}

function schedule(intervalMs: number): void {
  setTimeout(waste, intervalMs, intervalMs).unref();
}

if (isMainThread) schedule(BUSY_INTERVAL_MS);
