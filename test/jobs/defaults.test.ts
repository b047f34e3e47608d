import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withDefaultValues, withoutImplied } from '../../src/jobs/defaults.ts';
import { suitsPipefail } from '../../src/jobs/options/pipefail-default.ts';

const resolve = (fields: object) => withDefaultValues({ ...fields }, false);
const POST = { executor: 'http', executor_config: { method: 'POST', url: 'http://localhost/' } };

test('only a schedule with fixed hours gets the DST rule, and a partial rule is completed', () => {
  for (const schedule of ['*/5 * * * *', '@hourly', '@every 1h', '@manually', 'nonsense'])
    assert.equal(resolve({ schedule })['clock_change'], undefined, schedule);
  const document = resolve({ schedule: '@daily', clock_change: { missing: 'skip' } });
  assert.deepEqual(document['clock_change'], { missing: 'skip', repeated: 'once' });
});

test('removing the implied values restores the document', () => {
  for (const job of [
    POST,
    { schedule: '@daily', command: 'a | b; c' },
    { command: 'a | b', pipefail: false, targets: 2 },
  ])
    assert.deepEqual(withoutImplied(resolve(job)), job);
});

test('a value of the wrong type is left for validation', () => {
  const job = { executor: 'http', executor_config: 'x', schedule: '@daily', clock_change: [], targets: 0, tags: 7 };
  assert.deepEqual(resolve(job), job);
});

test('pipefail suits a pipeline unless it could change which commands run', () => {
  for (const [command, suits] of [
    ['a || b', false],
    ['a | b && c && ls | head', true],
    ['yes | ./install', true],
    ['yes | ./install && b', false],
    ['if diff a b | grep x; then c; fi', false],
    ['! a | grep x', false],
    ['a | sudo grep -q x || b', false],
    ['up() { a | grep -q x; }\nup || b', false],
    ['status | grep dead && restart', false],
    ['status 2>&1 | grep "up|ok" > /dev/null 2>&1 || start', false],
    ['status | grep up\n[ $? = 0 ] || start', false],
    ["a | grep -E 'x|y' -q || b", false],
    ['a | zgrep -q x || b', false],
    ['dump | grep x > file && b', true],
    ['dump | grep x | gzip && b', true],
    ['dump 2>&1 | grep -v noise && b', true],
    ['a | grep x || true', true],
    ['a | gzip && b', true],
    ['cd x && a | /usr/bin/head -n 3 |\n sort\n', true],
    ["a | sed 1q | awk '{print; exit}'", true],
    ['f="$(ls | head -1)"\ndump | gzip && b', true],
    ['if a | grep -iq x\nthen b; fi', false],
    ['a | head \\\n || b', false],
    ['#!/bin/bash -eu\na | head\nb', false],
  ] as const)
    assert.equal(suitsPipefail(command), suits, command);
});
