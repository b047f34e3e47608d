/**
 * Bootstrap decisions of servers and agents. A server's `promise` is the cluster proposal that it has accepted, a
 * peer's `here` is its latest announcement, and `meeting` is the result of probing the join addresses.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Announcement } from '../../../src/cluster/discovery/announcement.ts';
import type { Peer } from '../../../src/cluster/discovery/peers.ts';
import {
  type Decision,
  decideAgent,
  decideServer,
  type FormationView,
  type JoinProbe,
} from '../../../src/cluster/formation/formation-rules.ts';
import type { GenesisPromise } from '../../../src/cluster/identity.ts';

/** Nodes are numbered, and their IDs sort in the same order. */
const idOf = (number: number): string => `${number}`.repeat(32);
const OLD = 'a'.repeat(32);
const NEW = 'b'.repeat(32);

function proposalOf(voters: readonly number[], clusterUuid = OLD): GenesisPromise {
  return { clusterUuid, voters: voters.map(idOf), proposer: idOf(Math.min(...voters)) };
}

function peer(number: number, announcement: Partial<Announcement> = {}, overrides: Partial<Peer> = {}): Peer {
  return {
    nodeId: idOf(number),
    boot: 1,
    heardMs: 100_000,
    isProven: true,
    here: {
      life: `${number}`.repeat(32),
      name: `s${number}`,
      isServer: true,
      knownLevel: 1,
      stage: 'forming',
      asks: true,
      clusterUuid: null,
      voters: null,
      learners: [],
      membershipIndex: 0,
      voterNames: [],
      expect: 3,
      promise: null,
      answers: [],
      ...announcement,
    },
    ...overrides,
  };
}

function member(
  number: number,
  voters: readonly number[],
  announcement: Partial<Announcement> = {},
  overrides: Partial<Peer> = {},
): Peer {
  const voterNames = voters.map((voter) => `s${voter}`);
  const memberFields = { stage: 'running', clusterUuid: NEW, voters: voters.map(idOf), voterNames } as const;
  return peer(number, { ...memberFields, ...announcement }, overrides);
}

interface Case {
  readonly title: string;
  /** Which server decides; default 1. */
  readonly self?: number;
  readonly name?: string;
  readonly expect?: number | null;
  readonly promise?: GenesisPromise;
  readonly peers: readonly Peer[];
  /** Peers that were seen earlier, but not recently. */
  readonly gone?: readonly Peer[];
  readonly settledMs?: number;
  /** Names of the servers found at this server's join addresses. */
  readonly found?: readonly string[];
  readonly expected: Decision | RegExp;
  readonly needsHelp?: boolean;
}

function decide({
  self = 1,
  name = `s${self}`,
  expect = 3,
  promise,
  peers,
  gone = [],
  settledMs = 500,
  found,
}: Case): Decision {
  const view: FormationView = {
    nodeId: idOf(self),
    name,
    clusterName: 'demo',
    promise: promise ?? null,
    expect,
    directory: 'DIR',
    peers,
    lastOf: (nodeId) => [...peers, ...gone].find((other) => other.nodeId === nodeId),
    settledMs,
    ...(found === undefined ? {} : { meeting: joinProbeOf(found) }),
    nowMs: 100_000,
    sinceMs: 50_000,
  };
  return decideServer(view);
}

function joinProbeOf(found: readonly string[]): JoinProbe {
  return { addresses: ['s1:4280'], names: new Set(found), trouble: found.length === 0 ? 's1:4280: is silent' : '' };
}

const TRIO = [1, 2, 3];
const ALL_THREE = { type: 'propose', voters: TRIO.map(idOf) } as const;

const CASES: readonly Case[] = [
  {
    title: 'of exactly three servers, the server with the lowest ID proposes the cluster',
    peers: [peer(3), peer(2)],
    expected: ALL_THREE,
  },
  {
    title: 'a server waits for the server with the lowest ID to propose the cluster',
    self: 2,
    peers: [peer(1), peer(3)],
    expected: /found 3 servers .*: forming the cluster$/,
  },
  {
    title: 'no server proposes before the set of servers is stable',
    peers: [peer(2), peer(3)],
    settledMs: 499,
    expected: /found 3 servers .*: forming the cluster$/,
  },
  {
    title: 'the proposer waits for a starting server, which may still be rejected',
    peers: [peer(2), peer(3, { stage: 'starting' })],
    expected: /found 3 servers .*: forming the cluster$/,
  },
  {
    title: 'servers wait if fewer than the expected number are present',
    peers: [peer(2)],
    expected: /^waiting to form cluster demo: found 2 of 3 servers \(s1, s2\)$/,
  },
  {
    title: 'agents do not count towards the expected number of servers',
    peers: [peer(2), peer(3, { isServer: false, expect: null })],
    expected: /^waiting to form cluster demo: found 2 of 3/,
  },
  {
    title: 'servers wait and advise the operator if more than the expected number are present',
    peers: [peer(2), peer(3), peer(4)],
    needsHelp: true,
    expected: /^found 4 servers \(s1, s2, s3, s4\), but --bootstrap-expect is 3: stop 1 of them or start all with 4$/,
  },
  {
    title: 'servers wait and give advice if --bootstrap-expect differs',
    peers: [peer(2, { expect: 2 }), peer(3)],
    needsHelp: true,
    expected: /^--bootstrap-expect differs: s1 has 3, s2 has 2; start all servers with the same value$/,
  },
  {
    title: 'a server with --bootstrap-expect 1 proposes a cluster immediately',
    expect: 1,
    peers: [],
    settledMs: 0,
    expected: { type: 'propose', voters: [idOf(1)] },
  },
  {
    title: 'a server with --bootstrap-expect 1 forms no cluster if it finds another new server',
    expect: 1,
    peers: [peer(2, { expect: 1, stage: 'starting' })],
    needsHelp: true,
    expected: /^found 2 servers \(s1, s2\), but --bootstrap-expect is 1: stop 1/,
  },
  {
    title: 'a server that joins another address forms no cluster alone, even if it expects one server',
    self: 2,
    expect: 1,
    peers: [],
    settledMs: 60_000,
    found: ['s1'],
    needsHelp: true,
    expected: /^waiting for a server at s1:4280, which is required to form the cluster$/,
  },
  {
    title: 'servers form no cluster without the server at their join address',
    peers: [peer(2), peer(3)],
    found: [],
    needsHelp: true,
    expected: /^waiting for a server at s1:4280, which is required to form the cluster; s1:4280: is silent$/,
  },
  {
    title: 'servers form a cluster if one of them is at the join address',
    peers: [peer(2), peer(3)],
    found: ['s3'],
    expected: ALL_THREE,
  },
  {
    title: 'too few servers wait, and report why the join address is unreachable',
    peers: [],
    found: [],
    needsHelp: true,
    expected: /^waiting to form cluster demo: found 1 of 3 servers \(s1\); s1:4280: is silent$/,
  },
  {
    title: 'a lone server at the join address waits for existing members before forming a cluster',
    expect: 1,
    peers: [],
    settledMs: 2_999,
    found: ['s1'],
    expected: /^found 1 server .*: forming the cluster$/,
  },
  {
    title: 'a server without --bootstrap-expect forms no cluster',
    expect: null,
    peers: [peer(2), peer(3)],
    expected: /^waiting to be added to cluster demo; to form a new cluster, start with --bootstrap-expect$/,
  },
  {
    title: 'a server without --bootstrap-expect is not counted',
    peers: [peer(2), peer(3), peer(4, { expect: null })],
    expected: ALL_THREE,
  },

  {
    title: 'a voter accepts a proposal that includes it',
    self: 2,
    peers: [peer(1, { promise: proposalOf(TRIO) }), peer(3)],
    expected: { type: 'promise', promise: proposalOf(TRIO) },
  },
  {
    title: 'a voter accepts a pending proposal even if a fourth server has appeared',
    self: 2,
    peers: [peer(1, { promise: proposalOf(TRIO) }), peer(3), peer(4)],
    expected: { type: 'promise', promise: proposalOf(TRIO) },
  },
  {
    title: 'a server does not accept a proposal that excludes it',
    self: 4,
    peers: [peer(1, { promise: proposalOf(TRIO) }), peer(2), peer(3)],
    needsHelp: true,
    expected: /^found 4 servers .*, but --bootstrap-expect/,
  },
  {
    title: 'a server does not accept a proposal for a different cluster size',
    self: 2,
    expect: 5,
    peers: [peer(1, { promise: proposalOf(TRIO) }), peer(3)],
    needsHelp: true,
    expected: /^--bootstrap-expect differs: s2 has 5, s1 has 3, s3 has 3/,
  },
  {
    title: "a voter's acceptance of a proposal is not itself treated as a proposal",
    self: 3,
    peers: [peer(2, { promise: proposalOf(TRIO) })],
    expected: /^waiting to form cluster demo: found 2 of 3/,
  },
  {
    title: 'of two proposals, the one with the lower proposer ID is accepted',
    self: 3,
    peers: [peer(2, { promise: proposalOf([2, 3, 4], NEW) }), peer(1, { promise: proposalOf(TRIO) })],
    expected: { type: 'promise', promise: proposalOf(TRIO) },
  },
  {
    title: 'a voter switches to another proposal when the server whose proposal it accepted does so',
    self: 2,
    promise: proposalOf(TRIO),
    peers: [peer(1, { promise: proposalOf([1, 2, 4], NEW) }), peer(4)],
    expected: { type: 'promise', promise: proposalOf([1, 2, 4], NEW) },
  },
  {
    title: 'a voter ignores other proposals while its proposer can still form the cluster',
    self: 3,
    promise: proposalOf([2, 3, 4]),
    peers: [
      peer(1, { promise: proposalOf([1, 3, 4], NEW) }),
      peer(2, { promise: proposalOf([2, 3, 4]) }),
      peer(4, { promise: proposalOf([2, 3, 4]) }),
    ],
    expected: /accepted the cluster proposal of server s2/,
  },
  {
    title: 'a voter stays with an unreachable proposer, which may have formed the cluster',
    self: 3,
    promise: proposalOf([2, 3, 4]),
    peers: [peer(1, { promise: proposalOf([1, 3, 4], NEW) }), peer(4)],
    needsHelp: true,
    expected: /^server 22222222, whose cluster proposal .* has been unreachable for 50 s: start it\..* empty DIR /,
  },
  {
    title: 'a voter abandons a withdrawn proposal, even if its proposer is now unreachable',
    self: 3,
    promise: proposalOf([2, 3, 4]),
    peers: [peer(1, { promise: proposalOf([1, 3, 4], NEW) }), peer(4)],
    gone: [peer(2, { promise: proposalOf(TRIO) })],
    expected: { type: 'promise', promise: proposalOf([1, 3, 4], NEW) },
  },
  {
    title: 'a voter never switches to a proposer with a higher ID',
    self: 4,
    promise: proposalOf([1, 3, 4]),
    peers: [peer(2, { promise: proposalOf([2, 3, 4], NEW) }), peer(1, { promise: proposalOf([1, 3, 4]) })],
    expected: /accepted the cluster proposal of server s1/,
  },
  {
    title: 'a proposer accepts a competing proposal that includes it and comes from a server with a lower ID',
    self: 2,
    promise: proposalOf([2, 3, 4]),
    peers: [peer(1, { promise: proposalOf(TRIO, NEW) }), peer(3)],
    expected: { type: 'promise', promise: proposalOf(TRIO, NEW) },
  },

  {
    title: 'a proposer waits until every voter has accepted its proposal',
    promise: proposalOf(TRIO),
    peers: [peer(2, { promise: proposalOf(TRIO) }), peer(3)],
    expected: /waiting for s3 .* to accept/,
  },
  {
    title: 'acceptances of an earlier proposal do not count towards the current proposal',
    promise: proposalOf(TRIO, NEW),
    peers: [peer(2, { promise: proposalOf(TRIO, NEW) }), peer(3, { promise: proposalOf(TRIO) })],
    expected: /waiting for s3 .* to accept/,
  },
  {
    title: 'a proposer joins the cluster first once all voters have accepted, even if more servers have appeared',
    promise: proposalOf(TRIO),
    peers: [peer(2, { promise: proposalOf(TRIO) }), peer(3, { promise: proposalOf(TRIO) }), peer(4)],
    expected: { type: 'join', clusterUuid: OLD, voters: TRIO.map(idOf) },
  },
  {
    title: 'a proposer proposes again if a voter returns with an empty disk',
    promise: proposalOf(TRIO),
    peers: [peer(2, { promise: proposalOf(TRIO) }), peer(4, { name: 's3' })],
    expected: { type: 'propose', voters: [1, 2, 4].map(idOf) },
  },
  {
    title: 'no proposal includes a server that is committed to an unreachable proposer',
    peers: [peer(2), peer(5, { promise: proposalOf([4, 5, 6]) })],
    needsHelp: true,
    expected:
      /^server s5 \(55555555\) accepted the cluster proposal of 44444444, which is unreachable: .* empty the directory of s5$/,
  },

  {
    title: 'a server joins a cluster that lists it as a voter',
    self: 3,
    promise: proposalOf(TRIO, NEW),
    peers: [member(1, TRIO), peer(2)],
    expected: { type: 'join', clusterUuid: NEW, voters: TRIO.map(idOf) },
  },
  {
    title: 'a founding server stores the initial voters, even if membership has changed',
    self: 3,
    promise: proposalOf(TRIO, NEW),
    peers: [member(1, [1, 3, 5])],
    expected: { type: 'join', clusterUuid: NEW, voters: TRIO.map(idOf) },
  },
  {
    title: 'a server outside an existing cluster explains how to add it',
    self: 4,
    peers: [member(1, TRIO), member(2, TRIO), member(3, TRIO)],
    needsHelp: true,
    expected:
      /^cluster demo exists \(3 servers: s1, s2, s3\) and .*: ask one of its servers to add it: carillon cluster add s4$/,
  },
  {
    title: 'a server that is committed to forming another cluster cannot be added',
    self: 4,
    promise: proposalOf([4, 5, 6]),
    peers: [member(1, TRIO)],
    expected: /^cluster demo exists \(.*\), and .* is committed to forming a different cluster: empty the directory/,
  },
  {
    title: 'an added server joins the cluster, but not as a founder',
    self: 4,
    peers: [member(1, TRIO, { learners: [idOf(4)] })],
    expected: { type: 'join', clusterUuid: NEW, voters: TRIO.map(idOf) },
  },
  {
    title: 'an added server is not a founder even if it has already been promoted',
    self: 4,
    peers: [member(1, [1, 3, 4])],
    expected: { type: 'join', clusterUuid: NEW, voters: [1, 3].map(idOf) },
  },
  {
    title:
      "an empty server with a voter's name is advised to restore its directory, or to replace the voter once there is a quorum",
    self: 4,
    name: 's3',
    peers: [member(1, TRIO)],
    needsHelp: true,
    expected:
      /^cluster demo exists \(3 servers: s1, s2, s3\)\. Its server s3 used a different data directory .* lost, run: carillon cluster replace s3\. That command needs a quorum, so first start .* recover --help$/,
  },
  {
    title: 'an empty server is advised to recover the cluster if too few voters have their data for a quorum',
    self: 4,
    name: 's3',
    peers: [member(1, TRIO), peer(5, { name: 's2' })],
    needsHelp: true,
    expected: /start with that directory\. Too few .* carillon cluster recover --help$/,
  },
  {
    title: 'the advice to replace a voter holds even if a just-started server does not know its name',
    self: 4,
    name: 's3',
    peers: [member(1, TRIO, { voterNames: ['s1', 's2', ''] }), member(2, TRIO)],
    needsHelp: true,
    expected: /lost, run: carillon cluster replace s3$/,
  },
  {
    title: 'the voters are taken from the server with the newest membership',
    self: 5,
    name: 's3',
    peers: [member(1, TRIO), member(2, [1, 2, 4], { membershipIndex: 9 })],
    needsHelp: true,
    expected:
      /^cluster demo exists \(3 servers: s1, s2, s4\) .*: ask one of its servers to add it: carillon cluster add s3$/,
  },
  {
    title: "if a voter's name is unknown, the advice covers both replacing and adding",
    self: 4,
    peers: [member(1, TRIO, { voterNames: ['s1', 's2', ''] })],
    needsHelp: true,
    expected:
      /s1, s2, an unreachable server \(33333333\)\) .* If this is the unreachable .* Otherwise ask one of its servers to add it: carillon cluster add/,
  },
  {
    title: 'no cluster is formed while another one has been seen but has not yet answered',
    peers: [member(4, [4, 5, 6], {}, { isProven: false }), peer(2), peer(3)],
    expected: /^found server s4/,
  },
  {
    title: 'no cluster is formed while a member of an existing cluster is starting',
    peers: [member(4, [4, 5, 6], { stage: 'starting' }), peer(2), peer(3)],
    expected: /^waiting for server s4 \(44444444\) of cluster demo to start$/,
  },
];

for (const example of CASES) {
  test(`bootstrap: ${example.title}`, () => {
    const decision = decide(example);

    if (example.expected instanceof RegExp) assert.match(textOf(decision), example.expected);
    else assert.deepEqual(decision, example.expected);
    if (decision.type === 'wait') assert.equal(decision.needsHelp, example.needsHelp ?? false);
  });
}

const AGENT_CASES: readonly { title: string; peers: readonly Peer[]; uuid?: string; expected: Decision | RegExp }[] = [
  {
    title: 'waits for its servers',
    peers: [peer(1), peer(2)],
    expected: /waiting for .* cluster demo; found so far: s1, s2$/,
  },
  {
    title: 'joins the cluster that it discovers',
    peers: [member(1, TRIO), member(2, TRIO), peer(4)],
    expected: { type: 'join', clusterUuid: NEW, voters: TRIO.map(idOf) },
  },
  {
    title: 'does not join a cluster that did not answer',
    peers: [member(1, TRIO, {}, { isProven: false })],
    expected: /wait/,
  },
  {
    title: 'ignores clusters announced by other agents',
    peers: [member(1, TRIO, { isServer: false })],
    expected:
      /found so far: none\. Check that they are running with the same --cluster .* `carillon dev` node accepts no agents: start a /,
  },
  {
    title: 'joins neither of two clusters',
    peers: [member(1, TRIO), member(4, [4], { clusterUuid: OLD })],
    expected: /^two clusters are called demo: server s1 .* server s4 .*; stop one of them$/,
  },
  {
    title: 'that knows its cluster ignores the voters of another one',
    peers: [member(1, TRIO), member(4, [4], { clusterUuid: OLD })],
    uuid: OLD,
    expected: { type: 'join', clusterUuid: OLD, voters: [idOf(4)] },
  },
];

for (const { title, peers, uuid = null, expected } of AGENT_CASES) {
  test(`an agent ${title}`, () => {
    const decision = decideAgent(peers, 'demo', uuid);

    if (expected instanceof RegExp) assert.match(textOf(decision), expected);
    else assert.deepEqual(decision, expected);
  });
}

function textOf(decision: Decision): string {
  if (decision.type === 'wait') return decision.message;
  return decision.type === 'refuse' ? decision.refusal.message : JSON.stringify(decision);
}
