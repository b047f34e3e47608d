import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Command } from 'commander';
import { addSettingOptions, loadSettings } from '../../../src/startup/setting-options.ts';
import { cleanEnvironment } from '../../../src/startup/settings/environment.ts';

for (const [name, variable] of [
  ['notifications-file', 'CARILLON_NOTIFICATIONS_FILE'],
  ['messages-file', 'CARILLON_MESSAGES_FILE'],
] as const)
  test(`${name} works as a flag, a file key and a variable`, async (context) => {
    const directory = await mkdtemp(join(tmpdir(), 'carillon-'));
    context.after(() => rm(directory, { recursive: true }));
    const [rules, config] = [join(directory, 'rules.json'), join(directory, 'settings.json')];
    await writeFile(rules, '{}');
    await writeFile(config, JSON.stringify({ [name]: rules }));
    const command = addSettingOptions(new Command(), 'dev').parse([`--${name}`, rules], { from: 'user' });

    const byFlag = await loadSettings('dev', command.opts());
    const byFile = await loadSettings('dev', { config });

    assert.deepEqual([byFlag.settings.messagesFile, byFile.settings.messagesFile], [rules, rules]);
    assert.deepEqual(cleanEnvironment({ [variable]: `"${rules}"` }), { CARILLON_MESSAGES_FILE: rules });
  });

test('an empty variable with the new name does not override the old one', () => {
  const old = { CARILLON_MESSAGES_FILE: 'rules.json' };

  assert.deepEqual(cleanEnvironment({ ...old, CARILLON_NOTIFICATIONS_FILE: '' }), old);
});
