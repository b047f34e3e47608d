/**
 * `Presence` announces a node to its peers. In an announcement, `life` is the random ID of the sending process (its
 * incarnation), `asks` makes the message a probe, and `answers` holds the replies to other nodes' probes.
 */
import assert from 'node:assert/strict';
import { silentLog } from '../../../src/base/telemetry.ts';
import {
  ANSWERS_MAX,
  type Announcement,
  decodeAnnouncement,
  encodeAnnouncement,
} from '../../../src/cluster/discovery/announcement.ts';
import type { Discovery, DiscoveryMessage } from '../../../src/cluster/discovery/discovery.ts';
import { PEERS_MAX, type Peer, Peers, STARTING_MAX } from '../../../src/cluster/discovery/peers.ts';
import { Presence } from '../../../src/cluster/discovery/presence.ts';
import { encodeFrame } from '../../../src/cluster/transport/json-frame.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { fc } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';

const LOCAL_ID = '5'.repeat(32);
const PEER_ID = '7'.repeat(32);
const INCARNATION = 'a'.repeat(32);
const CLUSTER = 'c'.repeat(32);

const idOf = (number: number): string => number.toString(16).padStart(32, '0');

const ANNOUNCEMENT: Announcement = {
  life: 'b'.repeat(32),
  name: 's2',
  isServer: true,
  knownLevel: 2,
  stage: 'starting',
  asks: true,
  clusterUuid: null,
  voters: null,
  learners: [],
  membershipIndex: 0,
  voterNames: [],
  expect: 3,
  promise: null,
  answers: [],
};

function setup(isServer = true) {
  const clock = new VirtualClock();
  const sent: (Announcement & { atMs: number })[] = [];
  const incarnations: [nodeId: string, boot: number][] = [];
  let listener: (message: DiscoveryMessage) => void = () => {};
  const discovery: Discovery = {
    isOpen: true,
    broadcast(body) {
      const announcement = decodeAnnouncement(body);
      assert(announcement !== undefined, 'the announcement must be decodable');
      sent.push({ ...announcement, atMs: clock.monotonic() });
    },
    onMessage(handler) {
      listener = handler;
    },
    close: () => Promise.resolve(),
  };
  const identity = {
    nodeId: LOCAL_ID,
    clusterUuid: CLUSTER,
    voters: [LOCAL_ID, PEER_ID],
    promise: null,
    hasLog: true,
    clusterName: 'demo',
    nodeName: 's1',
    boot: 4,
  };
  const presence = new Presence({
    discovery,
    identity,
    isServer,
    knownLevel: 2,
    expect: 3,
    clock,
    log: silentLog,
    life: INCARNATION,
    onMustStop: () => assert.fail('must not stop'),
    onPeerBoot: (nodeId, boot) => incarnations.push([nodeId, boot]),
  });
  const receive = (announcement: Partial<Announcement>, from = PEER_ID, fromBoot = 1) =>
    listener({ from, fromBoot, body: encodeAnnouncement({ ...ANNOUNCEMENT, ...announcement }) });
  const receiveBytes = (body: Uint8Array) => listener({ from: PEER_ID, fromBoot: 1, body });
  return { clock, sent, incarnations, presence, receive, receiveBytes };
}

test('a starting node sends a discovery probe four times a second', () => {
  const { clock, sent } = setup();

  clock.advance(1_000);

  assert.equal(sent.length, 5);
  assert(sent.every(({ asks, stage }) => asks && stage === 'starting'));
});

test('a running server announces itself every two seconds and an agent every five, without probing', () => {
  for (const [isServer, expectedCount] of [
    [true, 6],
    [false, 3],
  ] as const) {
    const { clock, sent, presence } = setup(isServer);
    sent.length = 0;

    presence.update({ stage: 'running' });
    clock.advance(10_000);

    assert.equal(sent.length, expectedCount);
    assert(sent.every(({ asks, expect }) => !asks && expect === (isServer ? 3 : null)));
  }
});

test('a discovery probe is answered immediately, with the highest boot number previously seen from its sender', () => {
  const { clock, sent, presence, receive } = setup();
  presence.update({ stage: 'running' });
  receive({ stage: 'running', asks: false }, PEER_ID, 9);
  clock.advance(400);
  sent.length = 0;

  receive({ life: 'd'.repeat(32) }, PEER_ID, 3);
  clock.advance(0);

  assert.deepEqual(sent[0]?.answers, [{ nodeId: PEER_ID, life: 'd'.repeat(32), known: 9 }]);
  assert.equal(sent[0]?.asks, false);
  assert.equal(sent[0]?.voterNames[1], 's2');
  clock.advance(2_000);
  assert(sent.slice(1).every(({ answers }) => answers.length === 0));
});

test('a burst of probes is answered in a few messages of bounded size', () => {
  const { clock, sent, presence, receive } = setup();
  presence.update({ stage: 'running' });
  sent.length = 0;

  for (let round = 0; round < 4; round += 1) {
    for (let number = 1; number <= 300; number += 1) receive({ life: idOf(number) }, idOf(number));
    clock.advance(250);
  }

  assert(sent.length <= 6, `${sent.length} messages`);
  for (const { answers } of sent) assert(answers.length <= ANSWERS_MAX);
});

test('a server that announces an older boot number long after a newer one is reported as restored from a copy', () => {
  for (const [isServer, advice] of [
    [false, /until the agent is restarted/],
    [true, /must not vote/],
  ] as const) {
    const { clock, presence, receive } = setup(isServer);
    presence.update({ stage: 'running' });
    const running = { stage: 'running', asks: false, clusterUuid: CLUSTER } as const;
    receive(running, PEER_ID, 9);
    clock.advance(3_000);
    receive(running, PEER_ID, 8);
    assert.deepEqual(presence.conflicts(), [], 'a late message from its previous incarnation');

    clock.advance(20_000);
    for (const boot of [7, 7, 8]) receive(running, PEER_ID, boot);

    assert.match(presence.conflicts()[0] ?? '', /s2 \(77777777\) is running as boot 8 but was seen in boot 9 before/);
    assert.match(presence.conflicts()[0] ?? '', advice);
    receive(running, PEER_ID, 10);
    assert.deepEqual(presence.conflicts(), []);
  }
});

test('an agent waiting for its cluster sends discovery probes only after seeing a running server, and stops once that server answers', () => {
  const { clock, sent, presence, receive } = setup(false);
  presence.update({ stage: 'forming' });
  const hasProbed = (): boolean => {
    clock.advance(250);
    return sent.at(-1)?.asks === true;
  };
  receive({ stage: 'forming', asks: false });
  assert.equal(hasProbed(), false);

  receive({ stage: 'running', asks: false });
  assert.equal(hasProbed(), true);

  receive({ stage: 'running', asks: false, answers: [{ nodeId: LOCAL_ID, life: INCARNATION, known: 0 }] });
  assert.equal(hasProbed(), false);
});

test('an agent answers only probes from nodes with its own name or node ID', () => {
  const { clock, sent, presence, receive } = setup(false);
  presence.update({ stage: 'running' });
  clock.advance(100);
  sent.length = 0;

  receive({ life: idOf(1) });
  receive({ life: idOf(2), name: 's1' });
  receive({ life: idOf(3) }, LOCAL_ID, 3);
  clock.advance(0);

  assert.deepEqual(
    sent.flatMap(({ answers }) => answers.map(({ life }) => life)),
    [idOf(2), idOf(3)],
  );
});

test('starting nodes answer each other once per probe', () => {
  const { clock, sent, receive } = setup();
  clock.advance(100);
  sent.length = 0;

  receive({});
  clock.advance(100);
  receive({ asks: false });
  clock.advance(49);

  assert.equal(sent.length, 1);
  assert.equal(sent[0]?.asks, false);
});

test('a node records when its own announcement is echoed back, and learns from a reply which of its boot numbers a peer has seen', () => {
  const { clock, presence, receive } = setup();
  clock.advance(70);

  receive({ life: INCARNATION }, LOCAL_ID, 4);
  receive({ answers: [{ nodeId: LOCAL_ID, life: INCARNATION, known: 6 }] });

  assert.equal(presence.echoMs, 70);
  assert.equal(presence.standing.knownBoot, 6);
  assert.deepEqual(
    presence.peers.incarnationsWithin(1_000, 70).map(({ nodeId, isProven }) => [nodeId, isProven]),
    [[PEER_ID, true]],
  );
});

test("a peer's boot number is reported to the listener only once the peer has finished starting", () => {
  const { incarnations, receive } = setup();

  receive({ stage: 'starting' }, PEER_ID, 9);
  receive({ stage: 'running' }, PEER_ID, 8);

  assert.deepEqual(incarnations, [[PEER_ID, 8]]);
});

test('a closed `Presence` sends and receives no discovery messages', () => {
  const { clock, sent, presence, receive } = setup();
  sent.length = 0;

  presence.close();
  receive({});
  presence.update({ stage: 'running' });
  clock.advance(10_000);

  assert.deepEqual(sent, []);
  assert.equal(clock.pending, 0);
});

test('malformed discovery messages are ignored', { slow: true }, async () => {
  const { clock, sent, presence, receiveBytes } = setup();
  presence.update({ stage: 'running' });
  sent.length = 0;

  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => receiveBytes(bytes)),
    { numRuns: 500 },
  );
  await fc.assert(
    fc.property(fc.json(), (json) => receiveBytes(encodeFrame({ type: 'here', ...(JSON.parse(json) as object) }))),
    { numRuns: 500 },
  );
  clock.advance(500);

  assert.deepEqual(sent, []);
  assert.deepEqual(presence.peers.incarnationsWithin(1_000_000, 500), []);
});

test('an announcement with any invalid field is rejected', () => {
  const valid = { ...ANNOUNCEMENT, clusterUuid: CLUSTER, voters: [PEER_ID], voterNames: ['s2'] };
  assert.deepEqual(decodeAnnouncement(encodeAnnouncement(valid)), { type: 'here', ...valid });
  const invalidValues: Record<Exclude<keyof Announcement, 'links'>, readonly unknown[]> = {
    life: ['x', 1, null],
    name: ['', 'S1', 's 1', 'a'.repeat(64), 1, 's1\u001b[2J'],
    isServer: [1, null],
    knownLevel: [0, 1.5, '1', null],
    heldLevel: [0, 1.5, '1', null],
    stage: ['stopped', null],
    asks: ['no', null],
    clusterUuid: ['', 'C'.repeat(32), 7],
    voters: [[], [PEER_ID, LOCAL_ID], [PEER_ID, PEER_ID], ['x'], 'x', {}],
    learners: [[PEER_ID, LOCAL_ID], ['x'], 'x', {}],
    membershipIndex: [-1, 1.5, '7', null],
    voterNames: [['s2', 's3'], [1], 's2', ['S2']],
    expect: [0, 1.5, '3', -1],
    promise: [{}, { clusterUuid: CLUSTER, voters: [PEER_ID], proposer: LOCAL_ID }, 'x'],
    answers: [[{}], [{ nodeId: LOCAL_ID, life: INCARNATION, known: -1 }], {}, Array(ANSWERS_MAX + 1).fill(null)],
    hadJobs: ['yes', 1, null],
    natsPeer: ['m1', 'm1:', 'user@m1:4222', 4222, null, 'm 1:4222'],
    encryption: [1, 'NO WAY', null],
    newAddress: ['m1', 8080, null],
    wallMs: ['now', null],
  };

  for (const [field, values] of Object.entries(invalidValues)) {
    for (const value of values) {
      const body = encodeFrame({ type: 'here', ...valid, [field]: value });
      assert.equal(decodeAnnouncement(body), undefined, `${field}: ${JSON.stringify(value)}`);
    }
    // These fields are optional.
    if (/^(heldLevel|natsPeer|encryption|newAddress|hadJobs|wallMs)$/.test(field)) continue;
    const { [field as keyof Announcement]: _, ...rest } = valid;
    assert.equal(decodeAnnouncement(encodeFrame({ type: 'here', ...rest })), undefined, `no ${field}`);
  }
});

test('the peer table is bounded, and evicts the least recently seen peer', () => {
  const peers = new Peers();
  const peer = (number: number, announcement: Partial<Announcement>): Peer => ({
    nodeId: idOf(number),
    boot: 1,
    heardMs: number,
    isProven: false,
    here: { ...ANNOUNCEMENT, life: idOf(number), ...announcement },
  });

  for (let number = 0; number <= PEERS_MAX; number += 1) {
    if (number === 10) peers.record(peer(0, { stage: 'running' }));
    peers.record(peer(number, { stage: 'running' }));
    peers.record(peer(number + 100_000, {}));
  }

  assert.equal(peers.get(idOf(1)), undefined);
  assert.notEqual(peers.get(idOf(0)), undefined);
  assert.equal(peers.incarnationsWithin(1e9, 0).length, PEERS_MAX + STARTING_MAX);
});

test("in the peer table, a node's running incarnation is not replaced by an incarnation that is older or still starting", () => {
  const peers = new Peers();
  const peer = (boot: number, stage: Announcement['stage'], isProven = false): Peer => ({
    nodeId: PEER_ID,
    boot,
    heardMs: 0,
    isProven,
    here: { ...ANNOUNCEMENT, life: idOf(boot), stage },
  });
  peers.record(peer(2, 'running', true));

  peers.record(peer(3, 'starting'));
  peers.record(peer(1, 'running'));
  peers.record(peer(2, 'running'));

  assert.deepEqual(
    peers.heardWithin(0, 0).map(({ boot, isProven }) => [boot, isProven]),
    [[2, true]],
  );
  assert.deepEqual(
    peers.incarnationsWithin(0, 0).map(({ boot }) => boot),
    [2, 3],
  );
  peers.record(peer(3, 'running'));
  assert.equal(peers.get(PEER_ID)?.boot, 3);
});

function serverWithAgents(count: number) {
  const world = setup();
  const agent = (number: number) => ({ isServer: false, expect: null, name: `a${number}`, life: idOf(number) });
  world.presence.update({ stage: 'running' });
  for (let number = 1; number <= count; number += 1)
    world.receive({ ...agent(number), stage: 'running', asks: false, clusterUuid: CLUSTER }, idOf(number), 5);
  world.sent.length = 0;
  return { ...world, agent };
}

test('a server with 1,000 agents answers a stream of new agents about once a second', () => {
  const { clock, sent, receive, agent } = serverWithAgents(1_000);

  for (let number = 1_001; number <= 1_200; number += 1) {
    receive(agent(number), idOf(number));
    clock.advance(50);
  }
  clock.advance(1_500);

  assert(sent.length <= 15, `${sent.length} broadcasts`);
  assert.equal(sent.flatMap(({ answers }) => answers).length, 200);
});

test("while many new agents start, a probe from a server, an agent with a stale boot number or another cluster's agent is still answered immediately", {
  slow: true,
}, () => {
  const member = { isServer: false, name: 'a1', clusterUuid: CLUSTER };
  for (const [prober, nodeId, boot] of [
    [{}, PEER_ID, 1],
    [member, idOf(1), 5],
    [{ ...member, clusterUuid: idOf(9) }, idOf(1), 6],
  ] as const) {
    const { clock, sent, receive, agent } = serverWithAgents(1_000);
    for (let number = 1_001; number <= 1_100; number += 1) receive(agent(number), idOf(number));

    receive(prober, nodeId, boot);
    clock.advance(50);

    assert(sent.some(({ answers }) => answers.some(({ life }) => life === ANNOUNCEMENT.life)));
  }
});
