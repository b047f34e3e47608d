/** Commands that show or change cluster members. `isWounded` marks a server that is recovering lost log entries. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KNOWN_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import { node } from '../../../api/node-view.ts';
import { statusOf } from '../../../calls/membership-status.ts';
import { serve } from '../../cli.ts';

const LEADER = 'a'.repeat(32);
const NEW_SERVER = 'd'.repeat(32);

test('`cluster add` waits for a server that has only just started', async () => {
  const { backend, cli } = await serve({ skipsPauses: true });
  const known = [{ node: LEADER, name: 's1' }];
  const level = { featureLevel: KNOWN_LEVEL, featureVersion: '0.18.0' };
  let polls = 0;
  Object.defineProperty(backend, 'knownServers', {
    get: () => ({
      known,
      level,
      waiting: polls++ === 0 ? [] : [{ node: NEW_SERVER, name: 's4', knownLevel: KNOWN_LEVEL }],
    }),
  });
  const status = statusOf([LEADER], { node: NEW_SERVER, isActive: true, matchIndex: 20 });
  const configuration = { voters: [LEADER, NEW_SERVER], outgoing: [], learners: [] };
  backend.membershipAnswer = { type: 'done', status: { ...status, leader: LEADER, configuration }, leader: LEADER };

  const { code, error } = await cli(['cluster', 'add', 's4']);

  assert.match(error, /^s4 has not been discovered yet: waiting up to 20 s for it to start\n/);
  assert.equal(code, 0);
  assert.ok(backend.membershipRequests.some(({ type }) => type === 'configure'));
});

test('a server that the leader cannot reach is not listed as alive, even before its session expires', async () => {
  const { backend, cli } = await serve();
  backend.nodeItems = [node('a', 's1', { isLeader: true }), node('b', 's2'), node('c', 's3')];
  const withoutStatus = await cli(['cluster', 'members']);
  const status = statusOf(['a', 'b', 'c'], { node: 'c', isActive: false });
  backend.membershipAnswer = { type: 'done', status, leader: 'a' };

  const members = await cli(['cluster', 'members']);
  const nodes = await cli(['node', 'list']);
  const json = await cli(['cluster', 'members', '--json']);

  assert.match(members.out, /^s1 +leader +alive .*\ns2 +server +alive .*\ns3 +server +unreachable /m);
  assert.match(nodes.out, /^s2 +alive .*\ns3 +unreachable /m);
  assert.equal(JSON.parse(json.out)[2].statusText, 'alive');
  assert.deepEqual([withoutStatus.code, withoutStatus.error], [0, '']);
  assert.match(withoutStatus.out, /^s3 +server +alive /m);
});

test('`cluster status` shows unknown lag for a server that the leader has never reached', async () => {
  const { backend, cli } = await serve();
  const known = ['a', 'b', 'c'].map((node, index) => ({ node, name: `s${index + 1}` }));
  backend.knownServers = { known, waiting: [], level: { featureLevel: KNOWN_LEVEL } };
  const peer = { state: 'probe', isActive: false, isWounded: false } as const;
  const peers = [
    { ...peer, node: 'b', matchIndex: 0 },
    { ...peer, node: 'c', matchIndex: 13 },
  ];
  backend.membershipAnswer = { type: 'done', status: { ...statusOf(['a', 'b', 'c']), peers }, leader: 'a' };

  const { out } = await cli(['cluster', 'status']);

  assert.match(out, /^s2 +voter +unreachable +unknown .*\ns3 +voter +unreachable +7 /m);
});

test("`cluster status` shows each follower's lag, and whether it is recovering or receiving a snapshot", async () => {
  const { backend, cli } = await serve();
  const known = ['a', 'b', 'c', 'd'].map((node, index) => ({ node, name: `s${index + 1}` }));
  backend.knownServers = { known, waiting: [], level: { featureLevel: KNOWN_LEVEL } };
  const peer = { state: 'replicate', isActive: true, isWounded: false } as const;
  const peers = [
    { ...peer, node: 'b', matchIndex: 20 },
    { ...peer, node: 'c', matchIndex: 13, isWounded: true },
    { ...peer, node: 'd', matchIndex: 2, state: 'snapshot' },
  ] as const;
  backend.membershipAnswer = { type: 'done', status: { ...statusOf(['a', 'b', 'c', 'd']), peers }, leader: 'a' };

  const { out } = await cli(['cluster', 'status']);

  assert.deepEqual(
    out
      .split('\n')
      .slice(1, 5)
      .map((line) => line.split(/ {2,}/)),
    [
      ['s1', 'leader', 'alive', '-', '-', 'a'],
      ['s2', 'voter', 'alive', '0', '-', 'b'],
      ['s3', 'voter', 'alive', '7', 'recovering lost log entries', 'c'],
      ['s4', 'voter', 'alive', '18', 'receiving a snapshot', 'd'],
    ],
  );
});
