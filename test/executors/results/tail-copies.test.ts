/** Replication of output tails (the retained end of an attempt's output) to servers. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { TailCopies } from '../../../src/executors/results/tail-copies.ts';
import { fc } from '../../helpers/seed.ts';

const LIMITS = { resendMs: 2_000, resendMsMax: 30_000 };
const SERVERS = ['s1', 's2', 's3'];
const LARGE_BYTE_LIMIT = 1_000_000;

/** Returns the copies that are due, as `<execution> <server>`. */
function takeAll(
  tails: TailCopies,
  nowMs: number,
  { servers = SERVERS, wanted = 2, bytesMax = LARGE_BYTE_LIMIT } = {},
) {
  return tails
    .takeDue(nowMs, servers, wanted, bytesMax)
    .flatMap(({ execution, servers: chosen }) => chosen.map((server) => `${execution} ${server}`));
}

test('output tails are sent to servers round-robin, and only missing copies are resent', () => {
  const tails = new TailCopies(LIMITS, null);
  for (const execution of ['e0', 'e1', 'e2']) tails.add(execution, 5_000);

  assert.deepEqual(takeAll(tails, 0), ['e0 s1', 'e0 s2', 'e1 s2', 'e1 s3', 'e2 s3', 'e2 s1']);
  tails.stored('e0', 's1');
  tails.stored('e0', 's2');
  tails.stored('e1', 's2');
  tails.stored('e2', 's1');
  assert.deepEqual(takeAll(tails, 1_999), []);

  assert.deepEqual(takeAll(tails, 2_000), ['e1 s1', 'e2 s2'], 's3 is tried after the others');
});

test('a server that did not confirm storing an output tail is tried last for a while', () => {
  const tails = new TailCopies(LIMITS, null);
  const firstRecipient = (execution: string, nowMs: number) => {
    tails.add(execution, 5_000);
    const [sent] = takeAll(tails, nowMs, { wanted: 1 });
    tails.delete(execution);
    return sent;
  };
  tails.add('e0', 5_000);
  takeAll(tails, 0, { wanted: 1 });
  takeAll(tails, 2_000, { wanted: 1 });
  tails.stored('e0', 's2');

  const duringPenalty = ['a', 'b', 'c'].map((execution) => firstRecipient(execution, 10_000));
  const afterPenalty = ['d', 'e', 'f'].map((execution) => firstRecipient(execution, 32_000));

  assert.deepEqual(
    [duringPenalty, afterPenalty],
    [
      ['a s2', 'b s3', 'c s2'],
      ['d s2', 'e s3', 'f s1'],
    ],
  );
});

test('every output tail reaches enough live servers within a few resends, starting with the local server', async () => {
  const scenarios = fc.record({
    count: fc.integer({ min: 1, max: 7 }),
    deadBits: fc.nat(127),
    own: fc.option(fc.nat(6)),
    tails: fc.integer({ min: 1, max: 20 }),
  });
  await fc.assert(
    fc.property(scenarios, ({ count, deadBits, own, tails: tailCount }) => {
      const servers = Array.from({ length: count }, (_, index) => `s${index}`);
      const alive = new Set(servers.filter((_, index) => (deadBits & (1 << index)) === 0));
      const copies = Math.min(2, count);
      fc.pre(alive.size >= copies);
      const localServer = own === null ? null : (servers[own % count] ?? null);
      const tails = new TailCopies(LIMITS, localServer);
      const names = Array.from({ length: tailCount }, (_, index) => `e${index}`);
      for (const name of names) tails.add(name, 5_000);

      let nowMs = 0;
      for (let round = 0; round < 2 * count; round += 1) {
        for (const { execution, servers: chosen } of tails.takeDue(nowMs, servers, copies, LARGE_BYTE_LIMIT)) {
          if (round === 0 && localServer !== null) assert.equal(chosen[0], localServer);
          for (const server of chosen) if (alive.has(server)) tails.stored(execution, server);
        }
        nowMs += LIMITS.resendMsMax;
      }

      assert.deepEqual(
        names.map((name) => tails.copies(name)),
        names.map(() => copies),
      );
    }),
  );
});

test('sending alternates between new output tails and retransmissions, least recently sent first', () => {
  const tails = new TailCopies(LIMITS, null);
  const options = { servers: ['s1'], wanted: 1, bytesMax: 4_000 };
  for (const execution of ['old0', 'old1', 'old2', 'old3', 'old4', 'old5']) tails.add(execution, 1_000);
  assert.equal(takeAll(tails, 0, { ...options, bytesMax: LARGE_BYTE_LIMIT }).length, 6);
  for (const execution of ['new0', 'new1', 'new2']) tails.add(execution, 1_000);

  const rounds = [0, 1, 2, 3].map(() => takeAll(tails, 2_000, options).map((sent) => sent.split(' ')[0]));

  assert.deepEqual(rounds, [['new0', 'old0', 'new1', 'old1'], ['new2', 'old2', 'old3', 'old4'], ['old5'], []]);
});

test('output tails that a server has already stored do not count towards the byte limit for resending', () => {
  const tails = new TailCopies(LIMITS, null);
  const options = { servers: ['s1'], wanted: 1, bytesMax: 1_000 };
  for (const execution of ['e0', 'e1', 'e2']) tails.add(execution, 1_000);
  takeAll(tails, 0, { ...options, bytesMax: LARGE_BYTE_LIMIT });
  tails.stored('e0', 's1');
  tails.stored('e1', 's1');

  assert.deepEqual(takeAll(tails, 2_000, options), ['e2 s1']);
});
