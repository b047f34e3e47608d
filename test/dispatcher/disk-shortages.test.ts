import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DiskShortages } from '../../src/dispatcher/disk-shortages.ts';
import type { ClusterShortage } from '../../src/scheduler/state/model/meta-fields.ts';
import { VirtualClock } from '../base/virtual-clock.ts';

const MIB = 2 ** 20;
const LOW = { freeBytes: 90 * MIB, isScarce: false };
const SCARCE = { freeBytes: 40 * MIB, isScarce: true };
const SETTLED_MS = 3_000;

type Word = 'enough' | 'low' | 'scarce' | 'silent';

function setup(words: readonly Word[]) {
  const clock = new VirtualClock();
  const lines: string[] = [];
  const log = { info: (line: string) => lines.push(line), warn: (line: string) => lines.push(line) };
  const voters = words.map((_, position) => `s${position + 1}`);
  const shortages = new DiskShortages({ clock, log, voters: () => voters, nameOf: (node) => `name-of-${node}` });
  shortages.restart();
  const say = (): void => {
    for (const [position, word] of words.entries()) {
      if (word !== 'silent')
        shortages.record(`s${position + 1}`, { enough: undefined, low: LOW, scarce: SCARCE }[word]);
    }
  };
  say();
  return { clock, lines, shortages, say };
}

function stepOf(news: ClusterShortage | null | undefined): string {
  if (news === undefined) return 'nothing new';
  if (news === null) return 'enough';
  return news.isScarce ? 'scarce' : 'low';
}

test('a cluster has the room that a majority of its voters has at least', () => {
  const cases: readonly (readonly [words: readonly Word[], step: string])[] = [
    [['low'], 'low'],
    [['scarce'], 'scarce'],
    [['enough', 'enough', 'scarce'], 'nothing new'],
    [['enough', 'low', 'scarce'], 'low'],
    [['enough', 'scarce', 'scarce'], 'scarce'],
    [['enough', 'enough', 'scarce', 'scarce'], 'scarce'],
    [['enough', 'enough', 'enough', 'scarce', 'scarce'], 'nothing new'],
    // Who is dead has no room either.
    [['enough', 'low', 'silent'], 'low'],
    [['enough', 'enough', 'silent'], 'nothing new'],
    // Nothing can be said of a majority.
    [['scarce', 'silent', 'silent'], 'nothing new'],
  ];

  for (const [words, step] of cases) {
    const { clock, shortages, say } = setup(words);
    clock.advance(SETTLED_MS);
    say();
    assert.equal(stepOf(shortages.update(null)), step, words.join());
  }
});

test('a new leader says nothing that the next word could change', () => {
  const noted = { isScarce: true, servers: [] };
  assert.equal(stepOf(setup(['enough', 'scarce', 'silent']).shortages.update(null)), 'nothing new');
  assert.equal(stepOf(setup(['scarce', 'scarce', 'silent']).shortages.update(null)), 'scarce');
  assert.equal(stepOf(setup(['enough', 'enough', 'silent']).shortages.update(noted)), 'enough');
  assert.equal(stepOf(setup(['enough', 'silent', 'silent']).shortages.update(noted)), 'nothing new');
});

test('whoever was silent for long counts as dead', () => {
  const { clock, shortages } = setup(['enough', 'enough', 'low']);
  clock.advance(10_001);
  shortages.record('s1', undefined);
  shortages.record('s3', LOW);

  assert.equal(stepOf(shortages.update(null)), 'low');
});

test('servers are named, and noted anew when others lack room, but not for each byte', () => {
  const { shortages } = setup(['low', 'low', 'enough']);

  const news = shortages.update(null);
  assert.deepEqual(news, {
    isScarce: false,
    servers: [
      { name: 'name-of-s1', freeBytes: 90 * MIB },
      { name: 'name-of-s2', freeBytes: 90 * MIB },
    ],
  });
  shortages.record('s1', { ...LOW, freeBytes: 80 * MIB });
  assert.equal(shortages.update(news ?? null), undefined);
  shortages.record('s3', LOW);

  assert.equal(stepOf(shortages.update(news ?? null)), 'low');
});

test('the log says once what is noted, and when it is over', () => {
  const { lines, shortages } = setup(['low']);
  const noted = shortages.update(null) ?? null;

  for (const said of [null, noted, noted, null, null]) shortages.report(said);

  assert.equal(lines.length, 2);
  assert.match(lines[0] ?? '', /low on disk space \(free: name-of-s1: 90 MiB\): jobs cannot be added/);
  assert.match(lines[1] ?? '', /have enough disk space again/);
});

test('agents have no say', () => {
  const { shortages } = setup(['enough']);
  shortages.record('a1', SCARCE);

  assert.equal(shortages.update(null), undefined);
});

test('a leader whose disk is nearly full has an heir where another server has room', () => {
  const cases: readonly (readonly [words: readonly Word[], heir: string | undefined])[] = [
    [['scarce', 'enough', 'enough'], 's2'],
    [['scarce', 'low', 'enough'], 's3'],
    [['scarce', 'silent', 'enough'], 's3'],
    [['scarce', 'low', 'scarce'], undefined],
    [['low', 'enough', 'enough'], undefined],
    [['enough', 'enough', 'enough'], undefined],
    [['scarce'], undefined],
  ];

  for (const [words, heir] of cases) assert.equal(setup(words).shortages.successorOf('s1'), heir, words.join());
});

test('a server that was not heard lately is no heir', () => {
  const { clock, shortages } = setup(['scarce', 'enough']);

  clock.advance(SETTLED_MS);

  assert.equal(shortages.successorOf('s1'), undefined);
});
