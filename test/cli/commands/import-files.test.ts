import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../helpers/dev-node.ts';
import { test } from '../../helpers/slow.ts';
import { carillon } from '../cli.ts';

test('an import can be repeated, but does not replace an edited file', { slow: true }, async () => {
  for (const [name, ...flags] of [['backup.yaml'], ['backup.json', '--json']] as const) {
    const out = await temporaryDirectory();
    const path = join(out, name);
    const run = () => carillon(['import', 'crontab', '-', '--out', out, ...flags], { input: '@daily /opt/backup\n' });
    await run();
    const text = readFileSync(path, 'utf8');

    const repeated = [(await run()).code, readFileSync(path, 'utf8')];
    writeFileSync(path, text.replace('@daily', '@hourly'));
    const edited = await run();

    assert.deepEqual([repeated, edited.code], [[0, text], 125]);
  }
});
