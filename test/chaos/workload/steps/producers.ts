/** Steps that submit work. */

import { chance, pick } from '../../../sim/draw.ts';
import { until } from '../../cluster/wait.ts';
import { QUEUES } from '../jobs.ts';
import { LONG_DELAY } from '../resources.ts';
import { consumerOf, rangesOf, setHeadersOnly, sourceOf } from '../streams.ts';
import { type Order, publish, submit, submitByCli, submitByLibrary } from '../submit.ts';
import type { Team } from '../team.ts';
import { drawNear, FILLS, INLINE_BYTES, PAYLOAD_BYTES_MAX } from '../texts.ts';
import { type Steps, times } from './step.ts';

export const PRODUCER_STEPS: Steps = {
  single: {
    operations: ['run'],
    routes: ['run', 'nats-run'],
    async run(team) {
      for (const route of ['run', 'nats-run'] as const)
        await submit(team, pick(team.random, QUEUES), route, [drawOrder(team)]);
    },
  },
  lists: {
    operations: ['enqueue', 'run-many'],
    routes: ['enqueue', 'batch', 'follow-up', 'nats-enqueue'],
    async run(team) {
      for (const route of ['nats-enqueue', 'batch', 'enqueue'] as const) {
        const count = route === 'nats-enqueue' ? 2 : pick(team.random, [3, 13, 31]);
        await submit(
          team,
          pick(team.random, QUEUES),
          route,
          times(count, () => drawOrder(team)),
        );
      }
    },
  },
  library: {
    async run(team) {
      await submitByLibrary(
        team,
        pick(team.random, QUEUES),
        times(5, () => drawSizes(team, 0.3)),
      );
    },
  },
  burst: {
    async run(team) {
      const count = (team.options.jobs.main.max_backlog ?? 0) * pick(team.random, [2, 3]);
      // Large calls share a request, but not a log entry.
      const payload = { fill: 'x', bytes: pick(team.random, [30, INLINE_BYTES / 2]), isEscaped: true };
      await submitByLibrary(
        team,
        'main',
        times(count, () => ({ payload, ...drawSizes(team, 0.05) })),
        'account-1',
      );
    },
  },
  cli: {
    routes: ['cli'],
    run: (team) => submitByCli(team, pick(team.random, QUEUES), drawSizes(team, 0.5)),
  },
  'inline-limit': {
    async run(team) {
      for (const role of ['shell', 'main'] as const) {
        for (const fill of FILLS) {
          const orders = [-1, 1].map((side) => ({
            payload: { ...drawNear(team.random, INLINE_BYTES, side), fill },
            result: drawNear(team.random, INLINE_BYTES, side),
          }));
          await submit(team, role, 'enqueue', orders);
        }
      }
    },
  },
  'size-limit': {
    async run(team) {
      for (const side of [-1, 1]) {
        const payload = drawNear(team.random, PAYLOAD_BYTES_MAX, side);
        // Libraries escape other characters differently, so that the result might exceed the limit.
        const result = { ...drawNear(team.random, PAYLOAD_BYTES_MAX, -1), fill: pick(team.random, ['noise', '"']) };
        const role = pick(team.random, QUEUES);
        if (chance(team.random, 0.5)) await submit(team, role, 'run', [{ payload, result }]);
        else await submitByLibrary(team, role, [{ payload, result }]);
      }
    },
  },
  deduplicate: {
    async run(team) {
      const role = pick(team.random, QUEUES);
      const job = team.job(role);
      const key = `order-${team.nextSerial()}`;
      for (const policy of ['keep', 'keep', pick(team.random, ['update', 'postpone', 'replace'])]) {
        const sentMs = performance.now();
        const options = { key, on_same_key: policy, delay: LONG_DELAY };
        const [item] = await submit(team, role, 'run', [{ ...drawSizes(team, 0.5), options }]);
        if (policy === 'keep' || item === undefined) continue;
        // It supersedes only the items that were sent before it.
        const targets = [{ effect: 'cancel', job, key }] as const;
        team.world.ledger.writes.push({
          request: `${policy} ${key}`,
          response: item.tag,
          outcome: item.outcome,
          targets,
          sentMs,
          settledMs: sentMs,
          ...(item.outcome === 'accepted' && { completedMs: item.answeredMs }),
        });
      }
      await team.write(`POST /v1/queues/${job}/run-now?key=${key}`, [{ effect: 'promote', job, key }]);
    },
  },
  events: {
    operations: ['hook'],
    routes: ['webhook', 'subject'],
    async run(team) {
      for (const route of ['webhook', 'subject', 'webhook'] as const)
        await submit(team, 'events', route, [drawSizes(team, 0.4)]);
    },
  },
  stream: {
    routes: ['jetstream'],
    async run(team) {
      for (const order of times(12, () => drawSizes(team, 0.1))) await publish(team, order);
    },
  },
  'edited-filter': {
    operations: ['ranges-run'],
    async run(team) {
      await setHeadersOnly(team, true);
      await publish(team, {});
      await setHeadersOnly(team, false);
      await setSource(team, sourceOf(team, 'order'));
      await until('the consumer has the mistyped filter', async () =>
        Boolean((await consumerOf(team))?.config.filter_subject?.endsWith('.order')),
      );
      await publish(team, {});
      await setSource(team, sourceOf(team));
      await publish(team, {});
      // An unknown range may repeat messages.
      const ranges = await rangesOf(team.options.operator, team);
      const range = ranges.some(({ state, reason }) => state === 'gone' || reason === 'unknown') ? 0 : 'all';
      await team.write(`POST /v1/jobs/${team.job('stream')}/ranges/run?range=${range}`, []);
    },
  },
  'edited-stream': {
    operations: ['ranges-dismiss'],
    async run(team) {
      const { name } = team.options;
      const spare = { nats_stream: `${name}-spare`, nats_subjects: [`${name}.spare.>`] };
      await setSource(team, { nats_stream: `${name}-typo` });
      await publish(team, {});
      await setSource(team, spare);
      await until('the other stream is read', async () => (await consumerOf(team, spare.nats_stream)) !== undefined);
      await publish(team, {});
      // Dismissing an unread message does not skip it.
      const sequence = Math.max(...team.published.keys());
      await team.write(`POST /v1/jobs/${team.job('stream')}/ranges/dismiss?range=${sequence}`, []);
      await setSource(team, sourceOf(team));
      await publish(team, {});
    },
  },
};

export function drawSizes({ random }: Team, largeShare: number): Order {
  if (!chance(random, largeShare)) return {};
  return { payload: drawNear(random, INLINE_BYTES), result: drawNear(random, INLINE_BYTES) };
}

function drawOrder(team: Team): Order {
  const ordered = {
    concurrency_key: pick(team.random, ['account-1', 'account-2']),
    priority: pick(team.random, [0, 9]),
  };
  return { ...drawSizes(team, 0.08), options: pick(team.random, [{}, { delay: '1s' }, ordered, ordered]) };
}

async function setSource(team: Team, fields: object): Promise<void> {
  const job = team.job('stream');
  await team.require(`PUT /v1/queues/${job}`, [{ effect: 'edit', job }], fields);
}
