import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isFatal } from '../../../src/scheduler/state/core/quarantine.ts';
import { State } from '../../../src/scheduler/state/core/state.ts';
import { CHECKED_LEVEL, CheckedState } from './checked-state.ts';

const PLAIN = { featureLevel: CHECKED_LEVEL - 1 };

for (const [key, featureLevel] of [
  ['finished/1', CHECKED_LEVEL],
  ['meta', CHECKED_LEVEL],
  ['meta', PLAIN.featureLevel],
] as const)
  test(`a flipped bit in any byte of the row ${key} fails the read at level ${featureLevel}, and is reported once`, () => {
    const server = new CheckedState({ featureLevel });

    for (const at of (server.raw.get(key) as Uint8Array).keys()) {
      server.flip(key, at, at % 8);
      assert.throws(() => server.storage.get(key), { code: 'storage-failed' }, `byte ${at}`);
      server.flip(key, at, at % 8);
    }

    assert.deepEqual(server.reports, [{ cause: `row "${key}" does not match its checksum`, foundBy: 'read' }]);
  });

test('a row under a damaged key fails scans and snapshots', () => {
  const server = new CheckedState();
  server.overwrite('finished/9', server.raw.get('finished/1'));
  const results: unknown[] = [];

  for (const source of [server.storage, server.storage.snapshot()])
    source.scan({ from: '', to: '\x7f', limit: 10 }, (error, rows) => results.push(isFatal(error), rows));
  server.clock.advance(0);

  assert.deepEqual(results, [true, [], true, []]);
});

test('changing a damaged row stops the server instead of quarantining a job or storing a new checksum', () => {
  const server = new CheckedState();
  server.flip('finished/1');
  const state = new State(server.storage);

  assert.throws(() => state.put('finished/1', { type: 'finished', run: 'second' }), isFatal);

  assert.equal(state.unflushed, 0);
});

test('adding checksums does not undo a write that is in progress', () => {
  const server = new CheckedState(PLAIN);
  server.flush(CHECKED_LEVEL);
  server.put(0, 'second');
  server.state.delete('finished/1');
  server.state.flush(() => {});

  server.storage.addChecksums(['finished/0', 'finished/1', 'finished/2'], () => {});
  server.clock.advance(0);

  const stored = new State(server.storage);
  assert.deepEqual([stored.get('finished/0'), stored.has('finished/1')], [{ type: 'finished', run: 'second' }, false]);
});
