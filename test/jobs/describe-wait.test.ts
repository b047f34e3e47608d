import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeMiss, describeNodeShortage } from '../../src/jobs/runs/describe-wait.ts';

const nodes = [
  { isServer: false, tags: { role: 'web', zone: 'eu' } },
  { isServer: false, tags: { role: 'db', zone: 'us' } },
];
const NONE = { matching: 0, full: 0, drained: 0 };

for (const [tags, expected] of [
  [{ role: 'cache:1' }, 'the tag role=cache'],
  [{ role: 'web', zone: 'asia' }, 'the tag zone=asia'],
  [{ role: 'web', zone: 'us' }, 'the tags role=web and zone=us'],
  [{ role: '!web|db' }, 'the tag role=!web|db'],
] as const) {
  test(`a time that no node could run for ${JSON.stringify(tags)} names ${expected}`, () => {
    const lacking = { lack: NONE, tags, nodes };

    assert.equal(describeMiss('no-target', lacking), `no node matched ${expected}`);
    assert.equal(describeNodeShortage(lacking), `: no node matched ${expected}`);
  });
}

test('all tags are named where this server does not know the nodes yet, and none where the job has none', () => {
  const tags = { role: 'db', zone: 'eu' };

  assert.equal(
    describeMiss('no-target', { lack: NONE, tags, nodes: null }),
    'no node matched the tags role=db and zone=eu',
  );
  assert.equal(describeMiss('no-target', { lack: NONE, tags: null, nodes }), 'no node with slots was online');
});

test('a time that only nodes without the executor of the job could run says so', () => {
  const lacking = { lack: { matching: 2, full: 0, drained: 0, incapable: 2 }, tags: null, nodes };

  assert.equal(describeMiss('no-target', lacking), 'no online node had the required executor');
  assert.equal(describeNodeShortage(lacking), ': no online node had the required executor');
});
