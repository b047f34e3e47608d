import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLog } from '../../src/base/telemetry.ts';
import { encodeFrame } from '../../src/cluster/transport/json-frame.ts';
import type { Arrival, Channel } from '../../src/cluster/transport/transport.ts';
import { type NodeSides, routeFrames } from '../../src/node/frame-router.ts';
import { VirtualClock } from '../base/virtual-clock.ts';

/** Delivers one message from node n1, and returns what the actors received and what was logged. */
function deliver(channel: Channel, message: { readonly type: string }) {
  const received: unknown[] = [];
  const warnings: unknown[] = [];
  const actor = { send: (sent: unknown) => void received.push(sent) };
  const forwards = { receive: (_from: string, frame: unknown) => void received.push(frame) };
  const targets = {
    consensus: { raft: actor, scheduler: actor, comparison: actor, damage: actor, forwards },
    work: { executor: actor, output: actor },
  } as unknown as NodeSides;
  let listener = (_arrival: Arrival) => {};
  const transport = {
    onArrival: (callback: typeof listener) => {
      listener = callback;
    },
    onUnreachable: () => {},
  };
  const log = { ...silentLog, warn: (_text: string, fields: unknown) => void warnings.push(fields) };
  routeFrames(transport, targets, { log, clock: new VirtualClock(0) });
  listener({ channel, from: 'n1', fromBoot: 1, body: encodeFrame(message) });
  return { received, warnings };
}

test('a message is routed to the actor that handles its type', () => {
  const cancel = { type: 'cancel', executions: [], graceMs: 0 };
  assert.deepEqual(deliver('exec', cancel), { received: [cancel], warnings: [] });

  const { received } = deliver('forward', { type: 'writes' });
  assert.deepEqual(received, [{ type: 'writes' }]);
});

test('a message of an unknown type is logged and dropped', () => {
  for (const [channel, type] of [
    ['exec', 'promote'],
    ['report', 'cancel'],
    ['forward', '__proto__'],
    ['leader', 'constructor'],
  ] as const) {
    const { received, warnings } = deliver(channel, { type });

    assert.deepEqual([received, warnings], [[], [{ type, from: 'n1', channel }]]);
  }
});
