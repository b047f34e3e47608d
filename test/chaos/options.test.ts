import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readOptions } from './options.ts';
import { replayCommand } from './report.ts';

test('a chaos run defaults to one minute, three servers and a random seed', () => {
  const options = readOptions([], () => 77);

  assert.equal(replayCommand(options), 'npm run chaos -- --seed 77 --minutes 1 --servers 3 --nats 1');
});

test('the command line for replaying a chaos run parses back to the options of that run', () => {
  const args =
    '--seed 4 --minutes 2.5 --servers 5 --nats 3 --faults nats-kill,disk-full --build ../old --upgrade-from ../older --roll-back'.split(
      ' ',
    );
  const options = readOptions(args, () => 0);

  const [, , , , ...replayArgs] = replayCommand(options).split(' ');

  assert.deepEqual(
    readOptions(replayArgs, () => 1),
    options,
  );
});

const INVALID_ARGUMENTS = [
  '--seed -1',
  '--seed x',
  '--minutes 0',
  '--series 0',
  '--servers 4',
  '--nats 2',
  '--faults flood',
  '--speed 3',
  '--roll-back --upgrade-from none',
];

for (const args of INVALID_ARGUMENTS) {
  test(`invalid chaos arguments are rejected: ${args}`, () => {
    assert.throws(() => readOptions(args.split(' '), () => 0));
  });
}
