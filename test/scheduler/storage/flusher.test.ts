import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Flusher } from '../../../src/scheduler/storage/flusher.ts';
import { Machine } from '../machine.ts';

test('a few megabytes of payloads start a flush at once, and more pause applying until the next one starts', () => {
  const machine = new Machine();
  const { state, clock } = machine;
  const ignore = (): void => {};
  const onFlushed = (index: number): void => flusher.flushed(index);
  const flusher: Flusher = new Flusher({ state, clock, flushAfter: ignore, encodeNext: ignore, onFlushed });
  let index = 0;
  const stage = (mebibytes: number): void => {
    for (let part = 0; part < 8 * mebibytes; part += 1)
      machine.submit({ type: 'stage-payload', name: 'job', id: 'a', index: index++, data: 'A'.repeat(2 ** 17) });
    flusher.flush();
  };
  machine.put({ name: 'job' });
  flusher.flush();
  clock.advance(0);

  stage(3);
  assert.equal(flusher.isFlushing, false);
  stage(1);
  assert.deepEqual([flusher.isFlushing, flusher.isBehind], [true, false]);
  stage(16);
  assert.equal(flusher.isBehind, true);
  clock.advance(0);
  flusher.flush();

  assert.equal(flusher.isBehind, false);
});
