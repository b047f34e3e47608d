import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withDefaultValues, withoutImplied } from '../../src/jobs/defaults.ts';
import { changesOnlyVerdict } from '../../src/jobs/options/pipefail-effect.ts';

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

test('pipefail changes only the verdict unless something reads the status of a pipeline', () => {
  for (const command of [
    'dump | gzip > file',
    'cd x && a | head -n 3 |\n sort\n',
    'a | b; c',
    'set -e\ncd x\ndump | gzip\n',
    'list | while read name; do remove $name; done',
  ])
    assert.equal(changesOnlyVerdict(command), true, command);
  for (const command of [
    'a || b',
    'a | b && c',
    'a | b || c',
    'a | head \\\n || b',
    'if\n a | grep x\nthen c; fi',
    '! a | grep x',
    'up() { a | grep -q x; }\nup',
    'status | grep up\n[ $? = 0 ]',
    'set -e; a | b; c',
    '#!/bin/bash -eu\na | head\nb',
    'trap undo ERR; a | b',
  ])
    assert.equal(changesOnlyVerdict(command), false, command);
});

test('pipefail changes more than the verdict if the shell that supports it would read the command differently', () => {
  for (const command of [
    'rm -rv /data/{a,b} | logger',
    'touch part{1..3} | logger',
    'source env.sh && dump | gzip',
    '[[ -e old ]] && rm -v old | logger',
    '[ $a == b ] && dump | gzip',
    'dump | gzip &> log',
    'diff <(a) <(b) | mail',
    "printf $'a\\n' | mail",
    'sleep $((RANDOM % 60)); dump | gzip',
    '#!/bin/sh\nrm -rv {a,b} | logger',
  ])
    assert.equal(changesOnlyVerdict(command), false, command);
  for (const command of [
    '#!/bin/bash\nrm -rv {a,b} | logger',
    "a 2>&1 | grep 'x$' | awk '{print $1,$2}'",
    "a | awk '$1 == 2'",
  ])
    assert.equal(changesOnlyVerdict(command), true, command);
});
