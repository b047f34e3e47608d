import assert from 'node:assert/strict';
import { createPromMetrics } from '../../../src/base/metrics/prom-metrics.ts';
import { silentLog } from '../../../src/base/telemetry.ts';
import { attemptIdOf } from '../../../src/jobs/ids.ts';
import type { AskPost, PostRequest } from '../../../src/messages/system-webhook.ts';
import { sendTraces } from '../../../src/monitoring/telemetry/otel-traces.ts';
import { diskOf } from '../../api/machine-disk.ts';
import { Machine, SECOND_MS } from '../../scheduler/machine.ts';

const FAKE_ENDPOINT = 'http://collector.example:4318';

export interface TraceFixtureOptions {
  /** The address of a real collector. If absent, a scripted fake is used. */
  readonly endpoint?: string;
  readonly environment?: Readonly<Record<string, string>>;
}

/** A job with manual runs of one second each, and a collector. */
export function traceFixture({ endpoint = FAKE_ENDPOINT, environment = {} }: TraceFixtureOptions = {}) {
  const machine = new Machine();
  const node = machine.node('n1', { name: 'a1' });
  machine.put({ name: 'backup', targets: 1 });
  const run = (outcome: 'succeeded' | 'failed', type?: string) => {
    const completed = machine.completed({ type: 'run-job', name: 'backup', ...(type && { terms: { type } }) });
    assert.ok(completed.type === 'command' && completed.command.type === 'run-job');
    machine.apply({ ...completed.command, targets: [node] });
    const id = machine.openRuns(machine.uid('backup') as string)[0]?.id as string;
    const startedAtMs = machine.nowMs;
    machine.nowMs += SECOND_MS;
    machine.finish(attemptIdOf(id, 0, 1), outcome, { startedAtMs, exitCode: outcome === 'failed' ? 3 : 0 });
    return id;
  };
  const posts: PostRequest[] = [];
  const collector: { error: Error | null; answer: string } = { error: null, answer: '{}' };
  const warnings: string[] = [];
  const role = { isLeader: true };
  const prom = createPromMetrics();
  const post: AskPost = async (request) => {
    if (collector.error !== null) throw collector.error;
    posts.push(request);
    return collector.answer;
  };
  /** Exports once, as at node shutdown. */
  const send = () =>
    sendTraces({
      endpoint,
      environment,
      version: '0.9.0',
      cluster: 'prod',
      reader: diskOf(machine),
      isLeader: () => role.isLeader,
      log: { ...silentLog, warn: (text) => void warnings.push(text) },
      metrics: prom,
      ...(endpoint === FAKE_ENDPOINT ? { post } : {}),
    })();
  return { machine, run, send, posts, collector, role, prom, warnings };
}
