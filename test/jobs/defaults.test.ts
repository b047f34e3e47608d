import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DEFAULTS, resolveDefaults, withoutImplied } from '../../src/jobs/defaults.ts';
import { endsWithEarlyReader, suitsPipefail } from '../../src/jobs/options/pipefail-default.ts';

const resolve = (fields: object, isSupported = true) =>
  resolveDefaults({ defaults: 2027, ...fields }, { isSupported, hasDefaultTargets: false });
const POST = { executor: 'http', executor_config: { method: 'POST', url: 'http://localhost/' } };

test('only a schedule with fixed hours gets the DST rule, and a partial rule is completed', () => {
  for (const schedule of ['*/5 * * * *', '@hourly', '@every 1h', '@manually', 'nonsense'])
    assert.equal(resolve({ schedule }).document['clock_change'], undefined, schedule);
  const { document } = resolve({ schedule: '@daily', clock_change: { missing: 'skip' } });
  assert.deepEqual(document['clock_change'], { missing: 'skip', repeated: 'once' });
});

test('removing the implied values restores the document', () => {
  for (const job of [POST, { schedule: '@daily', command: 'a | b' }, { command: 'a | b', pipefail: false, targets: 2 }])
    assert.deepEqual(withoutImplied(resolve(job).document), { defaults: 2027, ...job });
});

test('a value of the wrong type is left for validation', () => {
  const job = { executor: 'http', executor_config: 'x', schedule: '@daily', clock_change: [], targets: 0, tags: 7 };
  assert.deepEqual(resolve(job).document, { defaults: 2027, ...job });
});

test('below feature level 14, statuses are listed and the other defaults are named', () => {
  const { document, unset } = resolve({ ...POST, owner_email: 'ann@example.org' }, false);
  assert.match(JSON.stringify(document), /"expectCode":"200,201,/);
  assert.deepEqual(unset, [DEFAULTS.redirectToGet.latest, DEFAULTS.notify.latest]);
  assert.deepEqual(resolve({ command: 'a | head' }, false).unset, [DEFAULTS.pipefail.latest]);
});

test('pipefail suits a pipeline unless it could change which commands run', () => {
  for (const [command, suits, allowsSigpipe] of [
    ['a || b', false, false],
    ['a | b && c && ls | head', true, false],
    ['yes | ./install', true, true],
    ['yes | ./install && b', false, false],
    ['if diff a b | grep x; then c; fi', false, false],
    ['! a | grep x', false, false],
    ['a | sudo grep -q x || b', false, false],
    ['up() { a | grep -q x; }\nup || b', false, false],
    ['status | grep dead && restart', false, false],
    ['status 2>&1 | grep "up|ok" > /dev/null 2>&1 || start', false, false],
    ['status | grep up\n[ $? = 0 ] || start', false, false],
    ["a | grep -E 'x|y' -q || b", false, false],
    ['a | zgrep -q x || b', false, false],
    ['dump | grep x > file && b', true, false],
    ['dump | grep x | gzip && b', true, false],
    ['dump 2>&1 | grep -v noise && b', true, false],
    ['a | grep x || true', true, false],
    ['a | gzip && b', true, false],
    ['cd x && a | /usr/bin/head -n 3 |\n sort\n', true, true],
    ["a | sed 1q | awk '{print; exit}'", true, true],
    ['f="$(ls | head -1)"\ndump | gzip && b', true, false],
    ['if a | grep -iq x\nthen b; fi', false, false],
    ['a | head \\\n || b', false, false],
    ['#!/bin/bash -eu\na | head\nb', false, false],
  ] as const)
    assert.deepEqual([suitsPipefail(command), endsWithEarlyReader(command)], [suits, allowsSigpipe], command);
});
