/**
 * Feeds a simulated JetStream stream to the jobs with `nats_stream`. Unlike in production, any server reads at any time, so
 * feeds compete with outdated cursors. `EventChecks` catches a second run for a message.
 */

import { CodedError } from '../../../src/base/errors.ts';
import { type Random, randomInteger } from '../../../src/base/random.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { runningRanges } from '../../../src/jobs/runs/stream-ledger.ts';
import type { WithRemains } from '../../../src/scheduler/state/model/audit-rows.ts';
import { hasFeature } from '../../../src/scheduler/state/model/feature-level.ts';
import { jobView } from '../../../src/scheduler/state/model/reader.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { StreamMessage } from '../../../src/streams/stream-feed.ts';
import { EVENT_PREFIX } from '../checks/event-checks.ts';
import { check } from '../checks/violation.ts';
import { readableState } from '../runtime/node-status.ts';
import type { SimEventSources } from '../runtime/sim-event-sources.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';
import type { JobDrawContext } from './job-draw-types.ts';

const READ_MS = 2_000;

/** `stream_position`, for half of the jobs with a stream. It takes no random number, so other draws stay the same. */
export function drawStreamPosition({ state, nowMs }: JobDrawContext, { natsStream, metadata }: Job): WithRemains {
  const number = Number(metadata?.['put']);
  if (natsStream === '' || number % 2 === 0 || !hasFeature(state, 'corrected-defaults')) return {};
  // Earlier or later than the position of a deleted job.
  const storedMs = number % 4 === 1 ? 0 : Math.floor(nowMs) - 1_000;
  return { remains: { stream: { cursor: { stream: natsStream, sequence: number % 25, storedMs }, ledger: null } } };
}

export function readStreams(world: World, random: Random, server: SimNode, eventSources: SimEventSources): void {
  const state = readableState(server);
  const { running } = server;
  for (const uid of world.invariants.ledger.uids) {
    const row = state?.get(keys.job(uid));
    if (state === null || row === undefined || row.job.natsStream === '') continue;
    const view = jobView(state, row);
    const storedMs = Math.max(view.streamCursor?.storedMs ?? 0, row.job.startsAtMs ?? 0);
    const [range] = runningRanges(view.streamLedger ?? null);
    // Only messages that had a run are redelivered.
    const afterRanges = (view.streamLedger?.ranges ?? []).map(({ last }) => last + 1);
    // The messages before a kept position ran in the deleted job.
    const redelivered = range !== undefined || view.hasKeptPosition ? 0 : randomInteger(random, 0, 2);
    const first = range?.first ?? Math.max(1, ...afterRanges, (view.streamCursor?.sequence ?? 0) + 1 - redelivered);
    const messages = Array.from({ length: randomInteger(random, 1, 5) }, (_, index): StreamMessage => {
      const sequence = first + index;
      const payload = `${EVENT_PREFIX}${uid}-${sequence}`;
      const settle = (): void =>
        world.guard(() => {
          const runs = world.invariants.events.runsOf(row.job.name, payload).length;
          world.trace.add(server.name, `acknowledges ${payload}`);
          check(runs === 1, () => `${server.name} acknowledges ${payload}, which has ${runs} runs`);
        });
      const isRedelivered = sequence <= (view.streamCursor?.sequence ?? 0);
      return {
        ...{ sequence, storedMs: isRedelivered ? ((range ?? view.streamCursor)?.storedMs ?? 0) : storedMs },
        ...{ subject: 'orders.paid', headers: { Tenant: 'acme' }, body: Buffer.from(payload) },
        ...{ acknowledge: settle, terminate: settle },
      };
    });
    const abortController = new AbortController();
    world.clock.after(READ_MS, () => abortController.abort(new CodedError('stopped', 'the reader stops')));
    eventSources.feed(view, messages, abortController.signal).catch((error: unknown) => {
      const isExpected = error instanceof CodedError || server.running !== running || readableState(server) === null;
      world.guard(() => check(isExpected, () => `${server.name}: a stream feed throws ${(error as Error).stack}`));
    });
  }
}
