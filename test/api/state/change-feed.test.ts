import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ChangeFeed, NO_PROGRESS } from '../../../src/api/state/change-feed.ts';
import { ALL_CHANGED, type Changes } from '../../../src/scheduler/storage/changes.ts';

function setup(): {
  feed: ChangeFeed;
  trackingChanges: boolean[];
  listen: () => { received: Changes[]; end: () => void };
} {
  const trackingChanges: boolean[] = [];
  const feed = new ChangeFeed((isTracking) => trackingChanges.push(isTracking));
  const listen = () => {
    const received: Changes[] = [];
    return { received, end: feed.listen((changes) => received.push(changes)) };
  };
  return { feed, trackingChanges, listen };
}

test('changes are collected only while there is a listener', () => {
  const { feed, trackingChanges, listen } = setup();

  const first = listen();
  feed.onProgress({ ...NO_PROGRESS, changes: ALL_CHANGED });
  const second = listen();
  assert.deepEqual(trackingChanges, [true]);
  first.end();
  first.end();
  assert.deepEqual(trackingChanges, [true]);
  second.end();

  assert.deepEqual(trackingChanges, [true, false]);
  assert.deepEqual(second.received, [ALL_CHANGED]);
});

test('each listener first gets "all changed", once the state actor collects changes', () => {
  const { feed, listen } = setup();
  const listeners = [listen(), listen()];

  feed.onProgress({ ...NO_PROGRESS, term: 2 });
  feed.onConfiguration();
  feed.onProgress({ ...NO_PROGRESS, term: 2, changes: { jobs: ['0-1'], nodes: false, cluster: false } });

  for (const { received } of listeners) assert.deepEqual(received, [ALL_CHANGED]);
});

test('listeners are notified of data, leader and membership changes, but not of a plain flush', () => {
  const { feed, listen } = setup();
  const { received } = listen();
  const progress = { ...NO_PROGRESS, leader: 's1', term: 2, isReady: true };
  const changes: Changes = { jobs: ['0-1'], nodes: false, cluster: false };

  feed.onProgress({ ...NO_PROGRESS, changes: ALL_CHANGED });
  feed.onProgress(progress);
  feed.onProgress({ ...progress, storedIndex: 5 });
  feed.onProgress({ ...progress, storedIndex: 6, changes });
  feed.onProgress({ ...progress, leader: 's2', term: 3, changes });
  feed.onConfiguration();

  assert.deepEqual(received, [
    ALL_CHANGED,
    { jobs: [], nodes: true, cluster: true },
    changes,
    { jobs: ['0-1'], nodes: true, cluster: true },
    { jobs: [], nodes: false, cluster: true },
  ]);
});
