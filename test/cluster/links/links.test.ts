import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as settle } from 'node:timers/promises';
import type { Msg } from 'nats';
import { linkWarning, readLinkReport, summarizeLinks } from '../../../src/cluster/discovery/link-report.ts';
import { AgentLinks } from '../../../src/cluster/links/agent-links.ts';
import { LinkLog } from '../../../src/cluster/links/link-log.ts';
import { chooseNatsServer, Rendezvous, type Scan } from '../../../src/cluster/links/rendezvous.ts';
import { type LinkPeer, ServerLinks } from '../../../src/cluster/links/server-links.ts';
import type { Diagnosis } from '../../../src/cluster/links/system-route-probe.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';

const HEALTHY = { problems: [], isPending: false };
const PROBLEM = { to: 's2', cause: 'port', address: 's2:6280', detail: 'blocked' } as const;
const S2: LinkPeer = { nodeId: 'id2', name: 's2', address: 's2:6280', isExempt: false };
const S3: LinkPeer = { ...S2, nodeId: 'id3', name: 's3', address: 's3:6280' };

test('a node that sends no connectivity report has the link status `unknown`, not `broken`', () => {
  const s1 = { name: 's1', isServer: true, links: HEALTHY };

  const summary = summarizeLinks([s1, { name: 'old', isServer: true }]);

  assert.deepEqual(summary, { status: 'unknown', problems: [], omitted: 0, unknown: ['old'] });
  assert.equal(linkWarning(summary), '');
  assert.equal(summarizeLinks([s1]).status, 'ok');
});

test('the connectivity summary lists problems of servers before those of agents, and counts the problems that it omits', () => {
  const links = { problems: [PROBLEM], isPending: false };
  const agents = Array.from({ length: 60 }, (_, index) => ({ name: `a${index}`, isServer: false, links }));

  const summary = summarizeLinks([...agents, { name: 's1', isServer: true, links }]);

  assert.deepEqual([summary.status, summary.problems[0]?.from, summary.omitted], ['broken', 's1', 11]);
  assert.equal(linkWarning(summary), 'blocked; blocked; blocked; and 58 more: see carillon cluster status');
});

test('a connectivity report from another node is truncated, and its control characters are replaced', () => {
  const malformed = { to: 7, cause: 'of-a-later-build', detail: `\u001b[2J${'x'.repeat(1_000)}` };

  const report = readLinkReport({ problems: Array(20).fill(malformed), isPending: false });

  assert.equal(report?.problems.length, 8);
  assert.deepEqual(report.problems[0], { to: null, cause: 'route', address: null, detail: `?[2J${'x'.repeat(396)}` });
  assert.equal(readLinkReport({ problems: 'none' }), undefined);
});

test('a server reports its link to a peer as broken after seven seconds without a beacon message, and as healthy after the next beacon', async () => {
  const { check, receive } = serverLinks();

  assert.deepEqual(await check(S2, 0), { problems: [], isPending: true });
  receive('id2');
  assert.deepEqual(await check(S2, 6_000), HEALTHY);
  const { problems } = await check(S2, 1_000);
  receive('id2');

  assert.deepEqual(problems, [{ ...PROBLEM, detail: 's1 cannot reach s2 directly at s2:6280: blocked' }]);
  assert.deepEqual(await check(S2, 1_000), HEALTHY);
});

test('a missing route is repaired only if its port is open, with a backoff that a beacon resets', async () => {
  const [open, closed] = [serverLinks({ cause: 'route', why: 'no route', isPortOpen: true }), serverLinks()];

  for (const { check, receive } of [open, closed]) {
    await check(S2, 0);
    for (let second = 1; second <= 1_020; second += 1) {
      await check(S2, 1_000);
      if (second === 1_000) receive('id2');
    }
  }

  assert.deepEqual(open.repairSeconds, [7, 17, 37, 77, 157, 317, 617, 917, 1_007, 1_017]);
  assert.deepEqual(closed.repairSeconds, []);
});

test('the log warns of a closed port only if it outlasts a restart, and of a bad certificate at once', () => {
  const warnings: string[] = [];
  const log = new LinkLog({ info: () => {}, warn: (text) => void warnings.push(text) });

  log.update([PROBLEM], 0);
  log.update([], 60_000);
  log.update([PROBLEM], 100_000);
  log.update([PROBLEM, { ...PROBLEM, to: 's3', cause: 'certificate', detail: 'expired' }], 219_000);
  assert.deepEqual(warnings, ['expired']);
  log.update([PROBLEM], 220_000);
  log.update([PROBLEM], 221_000);

  assert.deepEqual(warnings, ['expired', 'blocked']);
});

test('a server that waits with an empty data directory is not reported as a network fault', async () => {
  const { check } = serverLinks();
  await check(S2, 0);

  const { problems } = await check({ ...S2, hasReplacement: true }, 7_000, [S3]);

  const detail = 's1 finds s2 with an empty data directory: if its data is lost, run carillon cluster replace s2';
  assert.deepEqual(problems, [{ ...PROBLEM, cause: 'empty-server', detail }]);
});

test('the advice is to recover the cluster if too few voters have their data for a quorum', async () => {
  const { check } = serverLinks();
  await check(S2, 0);
  const advice = async (...others: LinkPeer[]) =>
    (await check({ ...S2, hasReplacement: true }, 7_000, others)).problems[0]?.detail ?? '';

  assert.match(await advice({ ...S3, hasReplacement: true }), /cluster recover --help$/);
  assert.match(await advice({ ...S3, nodeId: 'learner' }), /cluster recover --help$/);
  assert.match(await advice(S3, { ...S3, nodeId: 'learner', hasReplacement: true }), /cluster replace s2$/);
});

test('the advice for an empty server mentions the missing quorum while another voter is unreachable', async () => {
  const { check, receive } = serverLinks();
  const advice = async (afterMs: number) =>
    (await check({ ...S2, hasReplacement: true }, afterMs, [S3])).problems[0]?.detail ?? '';
  await advice(0);

  assert.match(await advice(7_000), /needs a quorum, so first start .* carillon cluster recover --help$/);
  receive(S3.nodeId);
  assert.match(await advice(0), /cluster replace s2$/);
});

test('a peer on an external NATS is not expected to send beacon messages, and gets a grace period after it moves', async () => {
  const { check } = serverLinks();
  await check({ ...S2, isExempt: true }, 0);

  assert.deepEqual(await check({ ...S2, isExempt: true }, 60_000), HEALTHY);
  assert.deepEqual(await check(S2, 1_000), { problems: [], isPending: true });
});

test('an agent reports a problem if it can reach only one of several servers, even if that server answers at two addresses', async () => {
  const clock = new VirtualClock();
  const names = new Map([['10.0.0.1:4280', 's1']]);
  const links = new AgentLinks({
    ...{ name: 'a1', clock, current: () => ({ name: 's1', address: 's1:4280' }) },
    identify: async (address) => names.get(address) ?? assert.fail('it does not answer'),
  });
  const check = async (serverCount: number) => {
    clock.advance(5_000);
    links.check(['s1:4280', '10.0.0.1:4280', 's2:4280'], serverCount);
    await settle();
    return links.check(['s1:4280', '10.0.0.1:4280', 's2:4280'], serverCount);
  };

  assert.deepEqual(await check(1), HEALTHY);
  assert.deepEqual(await check(3), { problems: [], isPending: true });
  const detail = 'a1 can reach only one server, at s1:4280: s2:4280: it does not answer';
  assert.deepEqual((await check(3)).problems, [{ to: null, cause: 'one-server', address: 's2:4280', detail }]);
  names.set('s2:4280', 's2');
  assert.deepEqual(await check(3), HEALTHY);
});

test('an agent switches to the NATS server through which the leader is reachable, and does not switch if there is no leader', () => {
  const partitioned = [scanOf('n1', 'a'), scanOf('n2', 'b')];

  assert.equal(choose(null, 'n1', [scanOf('n1', 'a'), { ...scanOf('n2', 'b'), hasLeader: true }]), 'n2');
  assert.equal(choose('b', 'n2', [scanOf('n1', 'a'), { ...scanOf('n2', 'b'), hasLeader: true }]), undefined);
  assert.equal(choose(null, 'n2', partitioned), undefined);
});

test('without a leader, servers switch to the NATS server used by the peer with the lowest ID; that peer switches only if it stays alone', () => {
  const partitioned = [scanOf('n3', 'c'), scanOf('n2', 'b'), scanOf('n1', 'a')];

  assert.deepEqual(
    [choose('a', 'n1', partitioned), choose('b', 'n2', partitioned), choose('c', 'n3', partitioned)],
    [undefined, 'n1', 'n1'],
  );
  assert.equal(choose('a', 'n1', partitioned, true), 'n2');
});

test('a server switches to the NATS server with more peers regardless of their IDs, and does not switch if all NATS servers see the same peers', () => {
  assert.equal(choose('a', 'n1', [scanOf('n1', 'a'), scanOf('n2', 'b', 'c')]), 'n2');
  assert.equal(choose('b', 'n2', [scanOf('n1', 'a'), scanOf('n2', 'b', 'c')]), undefined);
  assert.equal(choose('a', 'n1', [scanOf('n1', 'a', 'b'), scanOf('n2', 'a', 'b', 'c')]), 'n2');
  assert.equal(choose('b', 'n2', [scanOf('n1', 'a', 'b'), scanOf('n2', 'a', 'b')], true), undefined);
});

test('an agent that keeps hearing a leader without getting a lease switches to another NATS server with that leader, and a server does not', async () => {
  assert.deepEqual(await unanswered({}), ['9 s: n3', '17 s: n3', '33 s: n3', '63 s: n3']);
  assert.deepEqual(await unanswered({ serverId: 'a' }), []);
});

test('an agent without a lease stays on its NATS server if no other one has the leader', async () => {
  const [first] = await unanswered({ ledAt: () => ['n1'] });

  assert.equal(first, '9 s: stays');
});

test('an agent without a lease does not switch while there is no leader, nor as soon as a leader appears', async () => {
  assert.deepEqual(await unanswered({ ledAt: () => [] }), []);
  assert.deepEqual(await unanswered({ ledAt: (second) => (second < 8 || second > 30 ? ['n1', 'n3'] : []) }), []);
});

test('an agent does not switch if it keeps regaining its lease', async () => {
  assert.deepEqual(await unanswered({ hasLease: (second) => second % 8 === 0 }), []);
});

/** Runs a node on `n1` for 70 seconds, and returns when and where it would switch. */
async function unanswered({ serverId = null, ledAt = (_second) => ['n1', 'n3'], hasLease = (_second) => false }) {
  const clock = new VirtualClock();
  const calls: string[] = [];
  let second = 0;
  const rendezvous = new Rendezvous({
    ...{ serverId, clock, random: () => 0, current: () => 'n1' },
    scan: async () => ['n1', 'n2', 'n3'].map((one) => ({ ...scanOf(one), hasLeader: ledAt(second).includes(one) })),
    moveTo: (address) => void calls.push(`moves to ${address}`),
    onUnanswered: (other) => void calls.push(`${second} s: ${other ?? 'stays'}`),
  });
  for (second = 1; second <= 70; second += 1) {
    clock.advance(1_000);
    rendezvous.observe(hasLease(second));
    await settle();
  }
  return calls;
}

function scanOf(address: string, ...servers: readonly string[]): Scan {
  return { address, hasLeader: false, servers: new Set(servers) };
}

function choose(serverId: string | null, current: string, scans: readonly Scan[], isYielding = false) {
  return chooseNatsServer({ scans, current, serverId, isYielding });
}

function serverLinks(diagnosis: Diagnosis = { cause: 'port', why: 'blocked' }) {
  const repairSeconds: number[] = [];
  const clock = new VirtualClock();
  let listener: (message: Msg) => void = () => {};
  const links = new ServerLinks({
    ...{ nodeId: 'id1', name: 's1', subject: 'link', clock, ownProblem: () => null },
    probe: () => Promise.resolve(diagnosis),
    repair: () => void repairSeconds.push(clock.monotonic() / 1_000),
    connection: {
      publish() {},
      subscribe(_subject, handler) {
        listener = handler;
        return () => {};
      },
    },
  });
  return {
    repairSeconds,
    receive: (nodeId: string) => listener({ string: () => nodeId } as Msg),
    async check(peer: LinkPeer, afterMs: number, others: readonly LinkPeer[] = []) {
      clock.advance(afterMs);
      links.check([peer, ...others]);
      await settle();
      return links.check([peer, ...others], ['learner']);
    },
  };
}
