import assert from 'node:assert/strict';
import { test } from 'node:test';
import { writeDesign } from '../../../bench/study/design-chapter.ts';
import { cells } from '../../../bench/study/factorial.ts';
import type { WorkloadResult } from '../../../bench/study/workload-result.ts';

const LIMITS = { cpus: { low: 0.1, high: 0.2 }, memory: { low: 256, high: 512 } };

test('the report summarises the strongest main effects of the factorial experiment, even if an interaction explains more variation', async () => {
  const results = cells().map(({ name, cpus, agents, memory, onDemand }) => {
    const interaction = (memory === 'high') === onDemand ? 300 : 0;
    return [name, [resultOf(1_000 + interaction + (cpus === 'high' ? 200 : 0) + (agents === 3 ? 100 : 0))]] as const;
  });

  const { summary, text } = await writeDesign(new Map(results), LIMITS, 30);

  assert.match(
    summary,
    /^Of six factors, CPU limit affects throughput most \(\d+ % of the variation\), followed by agents/,
  );
  assert.match(text, /compressed to 30 s, once/);
});

test('the design chapter lists the clusters in which a node ran out of memory', async () => {
  const [first, ...others] = cells().map(({ name }, index) => [name, [resultOf(1_000 + index)]] as const);
  assert(first !== undefined);
  const nodes = { s1: { cpus: 0.1, mebibytesMax: 100, ended: true } };

  const healthy = await writeDesign(new Map([first, ...others]), LIMITS, 30);
  const withCrash = await writeDesign(new Map([[first[0], [{ ...resultOf(1_000), nodes }]], ...others]), LIMITS, 30);

  assert.match(healthy.text, /No node ran out of memory\./);
  assert.match(withCrash.text, /A node ran out of memory in run-1\./);
});

test('the design chapter says which clusters lost every server, and what was counted there', async () => {
  const results = cells().map(({ name }, index) => {
    return [name, [{ ...resultOf(1_000 + index), ...(name === 'run-4' && { isOutage: true as const }) }]] as const;
  });

  const { text } = await writeDesign(new Map(results), LIMITS, 30);

  assert.match(
    text,
    /In run-4 every server died, so only the manual runs whose results reached a client are counted\./,
  );
});

function resultOf(runs: number): WorkloadResult {
  const timing = { count: 10, failed: 0, p50Ms: 1, p95Ms: 2, maxMs: 3 };
  return {
    load: { seconds: 10, iterations: 10, calls: { make: timing, run: timing } },
    runs,
    nodes: { s1: { cpus: 0.1, mebibytesMax: 100, ended: false } },
  };
}
