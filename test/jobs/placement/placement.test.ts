/** Placement chooses the nodes on which a run executes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import type { Job } from '../../../src/jobs/job.ts';
import {
  matchesTags,
  type ParsedTags,
  type PlacementNode,
  parseTags,
  placeRun,
  tagsOfNode,
  wantedTargets,
} from '../../../src/jobs/placement/placement.ts';
import { mayTake, requirementsOf } from '../../../src/jobs/placement/requirements.ts';
import { fc, testRandom } from '../../helpers/seed.ts';

const random = testRandom();

function tagsOf(tags: Job['tags']): ParsedTags {
  const parsed = parseTags(tags);
  assert(parsed.type === 'tags');
  return parsed;
}

function node(name: string, changes: Partial<PlacementNode> = {}): PlacementNode {
  const liveness = { isLive: true, isAwaited: false };
  return { nodeId: `id-${name}`, name, tags: { role: 'web' }, slots: 2, freeSlots: 2, ...liveness, ...changes };
}

function place(nodes: readonly PlacementNode[], tags: Job['tags'], targets: Job['targets'] = null, draw = random) {
  const required = requirementsOf({ name: 'report', executor: 'shell', tags });
  const matching = nodes.filter((one) => mayTake({ row: {}, tags: one.tags }, required));
  return placeRun(matching, wantedTargets(required.count, targets, 'all'), draw);
}

test('job tags are parsed into node conditions, and the smallest node count suffix (as in web:2) applies', () => {
  assert.deepEqual(parseTags(null), { type: 'tags', conditions: {}, count: null });
  assert.deepEqual(parseTags({ my_role: 'web:1' }), { type: 'tags', conditions: { my_role: 'web' }, count: 1 });
  assert.deepEqual(parseTags({ a: 'x:5', b: 'y:2', c: 'z' }), {
    type: 'tags',
    conditions: { a: 'x', b: 'y', c: 'z' },
    count: 2,
  });
  assert.deepEqual(parseTags({ address: 'host:80:3' }), { type: 'tags', conditions: { address: 'host:80' }, count: 3 });
  assert.equal(tagsOf({ a: 'x:1000' }).count, 1_000);
});

test("a tag's node count suffix outside 1 to 1000 is a validation error on that tag", () => {
  for (const value of ['web:0', 'web:1001', 'web:', 'web:x', 'web:-1', 'web:1.5', 'web:+1', 'web: 1', ':']) {
    const parsed = parseTags({ my_role: value });

    assert(parsed.type === 'fault', value);
    assert.equal(parsed.fault.field, 'tags.my_role');
    assert.equal(parsed.fault.value, value);
  }
});

test("a node matches a job only if it has all of the job's tags", () => {
  const taggedNode = { tags: { role: 'web', zone: 'a' } };

  assert.equal(matchesTags(taggedNode, {}), true);
  assert.equal(matchesTags(taggedNode, { role: 'web', zone: 'a' }), true);
  assert.equal(matchesTags(taggedNode, { role: 'web', zone: 'b' }), false);
  assert.equal(matchesTags(taggedNode, { other: 'web' }), false);
  assert.equal(matchesTags(taggedNode, { toString: 'web' }), false);
});

test('placement supports alternative and negated tag values', () => {
  const nodes = ['web', 'db', 'mail'].map((role) => node(role, { tags: { role } }));

  const webOrDb = place(nodes, { role: 'web|db:5' });
  const neitherWebNorDb = place(nodes, { role: '!web|db' });

  assert.deepEqual(webOrDb.type === 'placed' && webOrDb.nodes.toSorted(), ['id-db', 'id-web']);
  assert.deepEqual(neitherWebNorDb, { type: 'placed', nodes: ['id-mail'] });
});

test('the built-in tags `server` and `version` select nodes, and override custom tags of the same name', () => {
  const tags = tagsOfNode({ tags: { role: 'web', server: 'big' }, isServer: true, version: '1.2.3' });

  assert.deepEqual(tags, { role: 'web', server: 'true', version: '1.2.3' });
  assert.equal(matchesTags({ tags }, tagsOf({ server: 'true:1', version: '1.2.3' }).conditions), true);
  assert.equal(matchesTags({ tags }, { server: 'big' }), false);
});

test('the number of target nodes is the smaller of the tag count suffix and `targets`, or the default if neither is set', () => {
  assert.equal(wantedTargets(null, null, 'all'), 'all');
  assert.equal(wantedTargets(null, null, 3), 3);
  assert.equal(wantedTargets(null, 'all', 3), 'all');
  assert.equal(wantedTargets(2, null, 1), 2);
  assert.equal(wantedTargets(2, 'all', 1), 2);
  assert.equal(wantedTargets(5, 2, 'all'), 2);
  assert.equal(wantedTargets(2, 5, 'all'), 2);
});

test('placement selects all matching nodes, or reports that none has a free slot or that none matches', () => {
  const web = node('web');
  const busy = node('busy', { freeSlots: 0 });
  const dead = node('dead', { isLive: false });
  const withoutSlots = node('idle', { slots: 0, freeSlots: 0 });
  const other = node('other', { tags: { role: 'db' } });
  const noTarget = { type: 'no-target' };
  const noSlot = { type: 'no-slot' };
  const onWeb = { type: 'placed', nodes: ['id-web'] };

  assert.deepEqual(place([], null), noTarget);
  assert.deepEqual(place([dead, other, withoutSlots], { role: 'web' }), noTarget);
  assert.deepEqual(place([web, dead, withoutSlots, other], { role: 'web' }), onWeb);
  assert.deepEqual(place([busy], { role: 'web' }), noSlot);
  const both = place([web, busy], { role: 'web' });
  assert.deepEqual(both.type === 'placed' && both.nodes.toSorted(), ['id-busy', 'id-web']);
  assert.deepEqual(place([web, busy], { role: 'web:1' }), onWeb);
  assert.deepEqual(place([web, busy], { role: 'web:2' }), noSlot);
  assert.deepEqual(place([web], { role: 'web:5' }), onWeb);
  assert.deepEqual(place([busy], { role: 'web:1' }), noSlot);
  assert.deepEqual(place([web, busy], null, 1), onWeb);
  assert.deepEqual(place([web, busy], { role: 'web:2' }, 1), onWeb);
});

test('if there are too few live nodes, placement waits for a node whose status is not known yet', () => {
  const web = node('web');
  const unknownStatus = node('awaited', { isLive: false, isAwaited: true });

  assert.deepEqual(place([web, unknownStatus], { role: 'web' }), { type: 'no-slot' });
  assert.deepEqual(place([web, unknownStatus], { role: 'web:2' }), { type: 'no-slot' });
  assert.deepEqual(place([web, unknownStatus], { role: 'web:1' }), { type: 'placed', nodes: ['id-web'] });
  assert.deepEqual(place([unknownStatus], { role: 'web' }), { type: 'no-target' });
});

test('placement picks the requested number of distinct, live, matching nodes, and requires free slots unless the job targets all nodes', async () => {
  const nodes = fc.array(
    fc.record({
      tags: fc.constantFrom({ role: 'web' }, { role: 'db' }),
      slots: fc.nat(2),
      used: fc.nat(2),
      isLive: fc.boolean(),
    }),
    { maxLength: 12 },
  );
  await fc.assert(
    fc.property(nodes, fc.option(fc.integer({ min: 1, max: 8 })), fc.integer(), (nodeSpecs, count, drawSeed) => {
      const all = nodeSpecs.map(({ used, ...spec }, index) =>
        node(`${index}`, { ...spec, freeSlots: Math.max(0, spec.slots - used) }),
      );

      const placement = place(all, { role: count === null ? 'web' : `web:${count}` }, null, seededRandom(drawSeed));

      const candidates = all.filter(
        (candidate) => candidate.isLive && candidate.slots > 0 && candidate.tags['role'] === 'web',
      );
      const free = candidates.filter((candidate) => candidate.freeSlots > 0).map((candidate) => candidate.nodeId);
      const expectedCount = Math.min(count ?? candidates.length, candidates.length);
      if (candidates.length === 0) return assert.equal(placement.type, 'no-target');
      const hasCapacity = count === null ? free.length > 0 : free.length >= expectedCount;
      if (!hasCapacity) return assert.equal(placement.type, 'no-slot');
      assert(placement.type === 'placed');
      assert.equal(placement.nodes.length, expectedCount);
      assert.equal(new Set(placement.nodes).size, expectedCount);
      const allowed = count === null ? candidates.map((candidate) => candidate.nodeId) : free;
      assert.ok(placement.nodes.every((nodeId) => allowed.includes(nodeId)));
    }),
  );
});

test('placement prefers the nodes with the most free slots, and skips full nodes', () => {
  const nodes = [4, 0, 9, 1, 9, 6].map((freeSlots, index) => node(`${index}`, { slots: 9, freeSlots }));

  const two = place(nodes, null, 2);
  const four = place(nodes, null, 4);
  const six = place(nodes, null, 6);

  assert.deepEqual(two.type === 'placed' && two.nodes.toSorted(), ['id-2', 'id-4']);
  assert.deepEqual(four.type === 'placed' && four.nodes.slice(2), ['id-5', 'id-0']);
  assert.deepEqual(six, { type: 'no-slot' });
});

test('ties between nodes with equally many free slots are broken uniformly at random', () => {
  const nodes = ['a', 'b', 'c', 'd', 'e'].map((name) => node(name));
  const pickCounts = new Map<string, number>();
  const fixedRandom = seededRandom(1);

  for (let round = 0; round < 5_000; round += 1) {
    const placement = placeRun(nodes, 2, fixedRandom);
    assert(placement.type === 'placed');
    for (const nodeId of placement.nodes) pickCounts.set(nodeId, (pickCounts.get(nodeId) ?? 0) + 1);
  }

  assert.equal(pickCounts.size, 5);
  for (const times of pickCounts.values()) assert.ok(Math.abs(times - 2_000) < 200, `${times}`);
});
