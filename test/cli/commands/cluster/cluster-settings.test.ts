import assert from 'node:assert/strict';
import { test } from 'node:test';
import { serve } from '../../cli.ts';

test('`cluster set` changes the settings given as flags, and prints the settings if no flag is given', async () => {
  const { cli } = await serve();

  const changed = await cli(['cluster', 'set', '--default-zone', 'Asia/Tokyo', '--keep-fires', '48h']);
  const shown = await cli(['cluster', 'set']);
  const invalid = await cli(['cluster', 'set', '--default-targets', 'some']);

  assert.match(changed.out, /^default-zone +Asia\/Tokyo\ndefault-targets +1\nkeep-fires +48h0m0s$/m);
  assert.equal(shown.out, changed.out);
  assert.equal(invalid.code, 125);
  assert.match(invalid.error, /default_targets "some": is not allowed; allowed: all, or 1 to 1000/);
});

test('`cluster set` shows that a job runs on one node, unless `all` was chosen', async () => {
  const { cli } = await serve();

  const implied = await cli(['cluster', 'set', '--defaults', '2027']);
  const chosen = await cli(['cluster', 'set', '--default-targets', 'all']);

  assert.match(implied.out, /^default-targets +1$/m);
  assert.doesNotMatch(implied.out, /^defaults/m);
  assert.match(chosen.out, /^default-targets +all$/m);
});
