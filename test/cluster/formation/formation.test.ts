import assert from 'node:assert/strict';
import { CodedError } from '../../../src/base/errors.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { watchJobs } from '../../../src/cluster/discovery/had-jobs.ts';
import { joinCluster, saveHadJobs } from '../../../src/cluster/identity.ts';
import { test } from '../../helpers/slow.ts';
import { TestNode, type TestNodeOptions, World } from '../formation-world.ts';

function setup(): World {
  return new World(seededRandom(4));
}

function start(world: World, ...options: readonly TestNodeOptions[]): TestNode[] {
  const nodes = options.map((nodeOptions) => new TestNode(world, nodeOptions));
  for (const node of nodes) node.start();
  return nodes;
}

const THREE_SERVERS: readonly TestNodeOptions[] = [{ name: 's1' }, { name: 's2' }, { name: 's3' }];

async function startThreeServers(world: World): Promise<readonly [TestNode, TestNode, TestNode]> {
  const [first, second, third] = start(world, ...THREE_SERVERS);
  assert(first !== undefined && second !== undefined && third !== undefined);
  await world.until(() => [first, second, third].every(({ formed }) => formed !== undefined));
  return [first, second, third];
}

test('three servers form one cluster within two seconds, and stay in it after a restart', async () => {
  const world = setup();

  const nodes = await startThreeServers(world);

  const tookMs = world.clock.monotonic();
  assert(tookMs < 2_000, `took ${tookMs} ms`);
  const [formation] = nodes.map(({ formed }) => formed?.formation);
  assert.deepEqual(formation?.voters, nodes.map(({ identity }) => identity?.nodeId).sort());
  for (const { formed, identity } of nodes) {
    assert.deepEqual(formed?.formation, formation);
    assert.equal(identity?.promise, null);
  }

  const [last] = nodes.slice(-1);
  last?.crash();
  last?.start();
  await world.advance(500);
  assert.deepEqual(last?.formed?.formation, formation);
});

test('a server with data starts even while an empty one is bootstrapping a cluster of the same name', async () => {
  const world = setup();
  const [original] = start(world, { name: 's1', expect: 1 });
  await world.until(() => original?.formed !== undefined);
  original?.crash();
  world.writeDelayMsMax = 1_000;
  const [emptyServer] = start(world, { name: 's2', expect: 1 });
  await world.until(() => emptyServer?.lines.some((line) => line.startsWith('joining cluster')) === true);

  world.writeDelayMsMax = 0;
  original?.start();
  await world.advance(3_000);

  assert.notEqual(emptyServer?.formed, undefined);
  assert.equal(original?.refusal, '');
  assert.notEqual(original?.formed, undefined);
});

test('a cluster that expects three servers forms when the third server starts late', { slow: true }, async () => {
  const world = setup();
  const [first] = start(world, { name: 's1' }, { name: 's2' });
  await world.advance(20_000);
  assert.equal(first?.lines.at(-1), 'waiting to form cluster demo: found 2 of 3 servers (s1, s2)');
  assert((first?.lines.length ?? 0) <= 8, 'log lines are rate-limited');

  start(world, { name: 's3' });

  await world.until(() => first?.formed !== undefined, 3_000);
});

test('four servers configured to expect a cluster of three form no cluster until one of them is stopped', {
  slow: true,
}, async () => {
  const world = setup();
  const nodes = start(world, ...THREE_SERVERS, { name: 's4' });
  await world.advance(20_000);
  for (const { formed, lines } of nodes) {
    assert.equal(formed, undefined);
    assert.match(lines.at(-1) ?? '', /^found 4 servers \(s1, s2, s3, s4\), but --bootstrap-expect is 3: stop 1/);
  }

  nodes.pop()?.crash();

  await world.until(() => nodes.every(({ formed }) => formed !== undefined), 3_000);
});

test('when six new servers are split by a partition, only the side that contains the server at the join address forms a cluster', {
  slow: true,
}, async () => {
  const world = setup();
  const names = ['s1', 's2', 's3', 's4', 's5', 's6'];
  for (const left of names.slice(0, 3))
    for (const right of names.slice(3)) world.cuts.add(`${left} ${right}`).add(`${right} ${left}`);

  const nodes = start(world, ...names.map((name) => ({ name, joins: 's1' })));
  await world.advance(30_000);
  const formed = nodes.map((node) => node.formed !== undefined);
  const lastLine = nodes.at(-1)?.lines.at(-1) ?? '';
  world.cuts.clear();
  await world.advance(5_000);

  assert.deepEqual(formed, [true, true, true, false, false, false]);
  assert.equal(lastLine, 'waiting for a server at s1, which is required to form the cluster');
  assert.match(nodes.at(-1)?.lines.at(-1) ?? '', /^cluster demo exists .* add it: carillon cluster add s6$/);
});

test('a server that starts after the cluster has formed waits for `cluster add`, and a server with a wiped disk waits for `cluster replace`', {
  slow: true,
}, async () => {
  const world = setup();
  const [, , third] = await startThreeServers(world);
  third.crash();
  third.wipe();
  third.start();
  const [fourth] = start(world, { name: 's4' });

  await world.advance(60_000);

  assert(third.formed === undefined && fourth?.formed === undefined);
  assert.match(fourth?.lines.at(-1) ?? '', /^cluster demo exists \(3 servers: .*: carillon cluster add s4$/);
  assert.match(
    third.lines.at(-1) ?? '',
    /Its server s3 used a different data directory .*: carillon cluster replace s3$/,
  );
  assert((fourth?.lines.length ?? 0) <= 16, 'log lines are rate-limited');
});

test('a stale copy of a data directory is rejected, even if all peers have restarted since', async () => {
  const world = setup();
  const [first, second, third] = await startThreeServers(world);
  const copy = third.directory.copy('an old copy');
  third.crash();
  third.start();
  await world.until(() => third.formed !== undefined);
  await world.advance(3_000);
  for (const node of [first, second, third]) node.crash();
  for (const node of [first, second]) node.start();
  await world.until(() => first.formed !== undefined && second.formed !== undefined);

  third.directory = copy;
  third.start();
  await world.until(() => third.error !== undefined);

  assert.match(third.refusal, /was seen in boot 2, but its directory is at boot 2: it is a copy or was rolled back/);
});

test("an empty node that uses an existing server's name is rejected, whichever starts first", async () => {
  for (const startsFirst of [true, false]) {
    const world = setup();
    const [, , third] = await startThreeServers(world);
    third.crash();
    const newcomer = new TestNode(world, { name: 's3' });
    if (startsFirst) {
      newcomer.start();
      await world.advance(5_000);
      third.start();
    } else {
      third.start();
      newcomer.start();
    }
    await world.until(() => third.formed !== undefined && newcomer.error !== undefined, 10_000);
    await world.advance(10_000);

    assert.equal(third.error, undefined);
    assert.match(
      newcomer.refusal,
      /^the name s3 is taken in cluster demo: .*; stop that node, or start this one under another name/,
    );
  }
});

test('a server that crashed after proposing a new cluster repeats the proposal when it restarts', async () => {
  const world = setup();
  const nodes = start(world, ...THREE_SERVERS);
  const isProposing = ({ identity }: TestNode) => identity?.promise?.proposer === identity?.nodeId;
  await world.until(() => nodes.some(({ identity }) => identity?.promise != null) && nodes.some(isProposing));
  const proposer = nodes.find(isProposing);
  assert(proposer !== undefined);
  const uuid = proposer.identity?.promise?.clusterUuid;
  proposer.crash();
  await world.advance(30_000);
  assert(nodes.every(({ formed }) => formed === undefined));

  proposer.start();
  await world.until(() => nodes.every(({ formed }) => formed !== undefined), 3_000);

  assert(nodes.every(({ identity }) => identity?.clusterUuid === uuid));
});

test('a server configured to expect a cluster of one forms a cluster after a brief discovery period', async () => {
  const world = setup();
  const [soleServer] = start(world, { name: 's1', expect: 1 });

  await world.until(() => soleServer?.formed !== undefined, 600);

  assert.deepEqual(soleServer?.formed?.formation.voters, [soleServer?.identity?.nodeId]);
});

test('a node logs and waits while NATS is unreachable, and starts discovery when it returns', async () => {
  const world = setup();
  world.isDiscoveryUp = false;
  const [soleServer] = start(world, { name: 's1', expect: 1 });
  await world.advance(900);
  assert.deepEqual(soleServer?.lines, []);
  await world.advance(12_000);
  assert.deepEqual(soleServer?.lines, Array(3).fill('NATS at nats:4222 is not reachable; retrying'));

  world.isDiscoveryUp = true;
  await world.advance(250);
  assert.equal(soleServer?.identity?.clusterUuid, null);

  await world.until(() => soleServer?.formed !== undefined, 600);
});

test('an agent waits for its cluster to form, and then stores the voters', async () => {
  const world = setup();
  const [agent] = start(world, { name: 'a1', isServer: false });
  const [earlyServer] = start(world, { name: 's1', clusterName: 'demo', expect: 3 });
  await world.advance(6_000);
  assert.equal(agent?.lines.at(-1), 'waiting for the servers of cluster demo; found so far: s1');
  earlyServer?.crash();

  const [server] = await startThreeServers(world);
  await world.until(() => agent?.formed !== undefined, 2_000);

  assert.deepEqual(agent?.formed?.formation, server.formed?.formation);
  assert.deepEqual(agent?.identity?.voters, server.identity?.voters);
});

test('an agent that has already joined a cluster starts even when no server is available', async () => {
  const world = setup();
  const nodes = await startThreeServers(world);
  const [agent] = start(world, { name: 'a1', isServer: false });
  await world.until(() => agent?.formed !== undefined);
  for (const node of [...nodes, agent]) node?.crash();

  agent?.start();

  await world.until(() => agent?.formed !== undefined, 500);
});

test('an agent stores a changed set of voters', async () => {
  const world = setup();
  const [agent] = start(world, { name: 'a1', isServer: false });
  const [server] = start(world, { name: 's1', expect: 1 });
  await world.until(() => agent?.formed !== undefined && server?.formed !== undefined);
  const { formed, directory } = server as TestNode;
  assert(formed !== undefined);
  const voters = [...formed.formation.voters, 'f'.repeat(32)];

  const identity = joinCluster(directory, formed.identity, formed.formation.clusterUuid, voters);
  await world.advance(10);
  formed.presence.update({ identity: await identity });
  await world.until(() => agent?.formed?.presence.identity.voters?.length === 2, 12_000);
  const storedVoters = agent?.formed?.presence.identity.voters;
  await world.advance(12_000);

  assert.deepEqual([storedVoters, agent?.identity?.voters], [voters, voters]);
  assert.equal(agent?.formed?.presence.identity.voters, storedVoters, 'stored only once');
});

test('of two new servers with the same name, one stays and the other is rejected', async () => {
  const world = setup();
  const duplicates = start(world, { name: 's1' }, { name: 's1' });

  await world.until(() => duplicates.some(({ isUp }) => !isUp), 1_000);
  await world.advance(5_000);

  assert.equal(duplicates.filter(({ isUp }) => isUp).length, 1);
  const refused = duplicates.find(({ isUp }) => !isUp);
  assert.match(refused?.refusal ?? '', /^the name s1 is taken in cluster demo: node s1 .* is alive in boot 1, this is/);
});

test('a second process on a copied directory is rejected, and the first keeps running', async () => {
  const world = setup();
  const [first] = await startThreeServers(world);
  const [copy] = start(world, { name: 's1', directory: first.directory.copy('the copy') });

  await world.until(() => copy?.isUp === false, 1_000);
  await world.advance(3_000);

  assert.match(copy?.refusal ?? '', /^node s1 .* is alive in another process/);
  assert.equal(first.mustStop, undefined);
  assert.deepEqual(first.formed?.presence.conflicts(), []);
});

test('a rejected process on a copied data directory does not prevent the original node from restarting', async () => {
  const world = setup();
  const [first] = await startThreeServers(world);
  const [copy] = start(world, { name: 's1', directory: first.directory.copy('the copy') });
  for (let tries = 0; tries < 3; tries += 1) {
    await world.until(() => copy?.isUp === false, 1_000);
    if (tries < 2) copy?.start();
  }

  first.crash();
  first.start();

  await world.until(() => first.formed !== undefined, 500);
});

test('a data directory that was restored from an older copy is rejected at every start', async () => {
  const world = setup();
  const [first] = await startThreeServers(world);
  const backup = first.directory.copy('the backup');
  for (let restarts = 0; restarts < 2; restarts += 1) {
    first.crash();
    first.start();
    await world.until(() => first.formed !== undefined);
  }
  first.crash();

  const [restored] = start(world, { name: 's1', directory: backup });
  assert(restored !== undefined);
  for (let starts = 0; starts < 4; starts += 1) {
    if (starts > 0) restored.start();
    await world.until(() => !restored.isUp, 1_000);

    assert.match(restored.refusal, /was seen in boot 3, but its directory is at boot 2: it is a copy or was rolled/);
    assert(restored.error instanceof CodedError && restored.error.code === 'directory-unusable');
  }
});

test('a node process that resumes after a pause stops as soon as it discovers a newer incarnation of the same node', async () => {
  const world = setup();
  const [first] = await startThreeServers(world);
  first.setPaused(true);
  const [newer] = start(world, { name: 's1', directory: first.directory });
  await world.until(() => newer?.formed !== undefined, 1_000);

  first.setPaused(false);
  await world.until(() => first.mustStop !== undefined, 2_100);

  assert.match(String(first.mustStop), /node s1 .* is now running as boot 2: stopping this process \(boot 1\)/);
  assert.equal(newer?.mustStop, undefined);
});

test('a server that has jobs starts even if an empty cluster of the same name restarts at the same time', async () => {
  const world = setup();
  const original = new TestNode(world, { name: 's1', expect: 1 });
  const emptyServer = new TestNode(world, { name: 's1', expect: 1 });
  for (const node of [original, emptyServer]) {
    node.start();
    await world.until(() => node.formed !== undefined);
    if (node === original) await Promise.all([saveHadJobs(node.directory, true), world.advance(10)]);
    node.crash();
  }

  emptyServer.start();
  world.clock.after(50, () => original.start());
  await world.advance(1_000);

  assert.equal(original.refusal, '');
  assert.notEqual(original.formed, undefined);
  assert.match(emptyServer.refusal, /^two clusters are called demo/);
});

test('a server that discovers a same-named cluster with jobs stops only after confirming that it never had jobs itself', async () => {
  const world = setup();
  const [local] = start(world, { name: 's1', expect: 1 });
  await world.until(() => local?.formed !== undefined);
  world.cuts.add('s1 t1').add('t1 s1');
  const [foreign] = start(world, { name: 't1', expect: 1 });
  await world.until(() => foreign?.formed !== undefined);
  assert(local?.formed !== undefined && foreign?.formed !== undefined);
  foreign.formed.presence.hadJobs = () => true;
  world.cuts.clear();

  await world.advance(5_000);
  const before = local.mustStop;
  watchJobs({ presence: local.formed.presence, files: local.directory, log: local.log, look: () => false });
  await world.advance(5_000);

  assert.equal(before, undefined);
  assert.match(String(local.mustStop), /never had any, so it stops/);
});

test('with two clusters of one name, starting nodes are rejected and running nodes report the conflict while it lasts', async () => {
  const world = setup();
  const local = start(world, { name: 's1', expect: 1 });
  await world.until(() => local[0]?.formed !== undefined);
  world.cuts.add('s1 t1').add('t1 s1');
  const [foreign] = start(world, { name: 't1', expect: 1 });
  await world.until(() => foreign?.formed !== undefined);
  for (const node of [local[0], foreign]) if (node?.formed !== undefined) node.formed.presence.hadJobs = () => true;
  world.cuts.clear();

  await world.advance(2_000);
  for (const node of [local[0], foreign]) {
    assert.match(
      node?.formed?.presence.conflicts().join() ?? '',
      /^two clusters are called demo: this node belongs to/,
    );
  }
  assert(local[0]?.lines.some((line) => /two clusters/.test(line)));
  assert((local[0]?.lines.length ?? 0) < 10, 'log lines are rate-limited');

  foreign?.crash();
  foreign?.start();
  await world.until(() => foreign?.isUp === false, 1_000);
  assert.match(foreign?.refusal ?? '', /^two clusters are called demo: .* stop the servers of one/);
  await world.advance(5_000);
  assert.deepEqual(local[0]?.formed?.presence.conflicts(), []);
});

test("aborting the wait for a cluster fails with the abort signal's reason", async () => {
  const world = setup();
  const [node] = start(world, { name: 's1' });
  await world.advance(2_000);

  node?.abort(new Error('a signal came'));
  await world.advance(100);

  assert.equal(node?.refusal, 'a signal came');
});

test("a new cluster may start at a server's highest feature level only if all founding servers support that level", async () => {
  const world = setup();
  const nodes = [9, 10, 10].map(
    (knownLevel, index) => new TestNode(world, { name: `s${index}`, isServer: true, expect: 3, knownLevel }),
  );

  for (const node of nodes) node.start();
  await world.advance(3_000);

  assert.deepEqual(
    nodes.map(({ formed }) => formed && formed.formation.isLevelKnown === true),
    [true, false, false],
  );
});

test('a hold on one founding server keeps the others from starting the cluster at their level', async () => {
  const world = setup();
  const nodes = [12, 13, undefined].map(
    (heldLevel, index) =>
      new TestNode(world, { name: `s${index}`, isServer: true, expect: 3, knownLevel: 13, heldLevel }),
  );

  for (const node of nodes) node.start();
  await world.advance(3_000);

  assert.deepEqual(
    nodes.map(({ formed }) => formed && formed.formation.isLevelKnown === true),
    [true, false, false],
  );
});

for (const [title, levels] of [
  ['runs an older release', { knownLevel: 16 }],
  ['holds an older level', { knownLevel: 17, heldLevel: 16 }],
] as const)
  test(`a new server or agent does not join a cluster whose server ${title}, and names the remedy`, async () => {
    const world = setup();
    const old = new TestNode(world, { name: 's1', isServer: true, expect: 1, ...levels });
    old.start();
    await world.until(() => old.formed !== undefined);

    for (const isServer of [true, false]) {
      const node = new TestNode(world, { name: 'new', isServer, knownLevel: 18 });
      node.start();
      await world.until(() => !node.isUp);

      assert.match(node.refusal, /server s1 .* at feature level 16 or lower.*run version 0\.17 on every server/);
    }
  });

test('a stray old server does not keep a node out of a cluster of the previous release', async () => {
  const world = setup();
  const member = new TestNode(world, { name: 's1', isServer: true, expect: 1, knownLevel: 17 });
  member.start();
  await world.until(() => member.formed !== undefined);
  new TestNode(world, { name: 'old', isServer: true, knownLevel: 16 }).start();
  const agent = new TestNode(world, { name: 'a1', isServer: false, knownLevel: 18 });

  agent.start();

  await world.until(() => agent.formed !== undefined);
});
