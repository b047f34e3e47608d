import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentSuccess } from '../../../../src/jobs/packed-finish.ts';
import { type Command, decodeCommand, encodeCommand } from '../../../../src/scheduler/state/model/command.ts';
import { fc } from '../../../helpers/seed.ts';

const LARGE = `"é😀\ud800\n${'x'.repeat(12_000)}`;
const commandWith = (value: unknown) => ({ type: 'purge', uid: LARGE, nowMs: 1, value }) as Command;

function assertSameAsFollower(command: Command): void {
  const data = encodeCommand(command);

  const [leader, follower] = [decodeCommand(data), decodeCommand(Buffer.from(data))];

  assert.deepEqual(leader, follower);
  assert.equal(JSON.stringify(leader), JSON.stringify(follower), 'the order of the keys');
}

test('the leader applies exactly the command that a follower decodes', async () => {
  const values = fc.anything({
    maxDepth: 3,
    maxKeys: 4,
    key: fc.constantFrom('a', 'b', '0', '7', '__proto__', 'toJSON', 'constructor'),
    ...{ withBoxedValues: true, withDate: true, withMap: true, withNullPrototype: true, withSparseArray: true },
  });
  const unusual = [-0, Number.NaN, undefined, [undefined], Array(2), Buffer.from('a'), { toJSON: () => 1 }, Symbol()];

  for (const value of unusual) assertSameAsFollower(commandWith(value));
  assertSameAsFollower({ type: 'finish', nowMs: 1, isPacked: true, finishes: [silentSuccess('a', 0.1, 0.3, LARGE)] });
  await fc.assert(fc.property(values.map(commandWith), assertSameAsFollower), { numRuns: 1_000 });
});

test('the leader does not parse a large command, and later changes to its objects do not reach apply', (t) => {
  const list = [1];
  const data = encodeCommand(commandWith(list));
  const parse = t.mock.method(JSON, 'parse');

  list.push(2);
  const first = decodeCommand(data);

  assert.deepEqual([first, parse.mock.callCount()], [commandWith([1]), 0]);
  assert.notEqual(decodeCommand(data), first);
});
