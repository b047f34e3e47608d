import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { planCluster } from '../chaos/faults/plan.ts';
import { readOptions } from '../chaos/options.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { importScript } from './script.ts';

interface Item {
  readonly suite: string;
  readonly name: string;
  readonly command: string;
  readonly env?: object;
}

const { SUITES, TIERS } = await importScript('long-suites');
const { PROMISES } = await importScript('promises');
const { ResultKeys } = await importScript('result-keys');
const { SELECTIONS } = await importScript('selection');

const items: Item[] = Object.keys(SUITES).flatMap((suite) =>
  SUITES[suite].items.map((item: Item) => ({ ...item, suite })),
);
const itemNamed = (name: string) => items.find((item) => item.name === name) as Item;
const read = (file: string): string => readFileSync(join(projectRoot(), file), 'utf8');

test('no test runs twice with the same size, runtime and environment, and each has its own result', () => {
  const repeated = (texts: string[]) => texts.filter((text, index) => texts.indexOf(text) !== index);

  assert.deepEqual(repeated(items.map(({ command, env }) => JSON.stringify([command, env]))), []);
  assert.deepEqual(repeated(items.map(({ suite, name }) => `${suite} ${name}`)), []);
});

test("the release tier's chaos seed plans an upgrade", () => {
  const { seed, minutes } = readOptions(itemNamed('upgrade').command.split(' ').slice(2), () => 0);

  assert.notEqual(planCluster(seed, minutes * 60_000).upgradeAtMs, null);
});

test('results depend on the files that their tests use, and not on the changelog or the chaos workload', () => {
  const keys = new ResultKeys(projectRoot());
  const release = items.filter(({ suite }) => suite in TIERS.release);
  const suitesUsing = (file: string) => [
    ...new Set(release.filter((item) => keys.sourcesOf(item).includes(file)).map(({ suite }) => suite)),
  ];

  for (const file of ['CHANGELOG.md', 'CONTRIBUTING.md']) assert.deepEqual(suitesUsing(file), ['package']);
  assert.deepEqual(suitesUsing('test/chaos/run-chaos.ts'), ['chaos']);
  for (const [name, file] of Object.entries({
    'deploy/compose': 'test/deploy/stand-in-images.sh',
    'deploy/compose-manual': 'docs/compose.md',
    'integration/cluster-quarantine': 'test/integration/fixtures/planted-bug.ts',
    'integration/cluster-shop-day': 'test/integration/fixtures/shop/work.py',
    'integration/example-workers': 'examples/workers/resize.py',
    'page/forms': 'scripts/bundle.mjs',
    'seed 2001': 'test/sim/checks/after-checks.ts',
    rollback: 'test/chaos/applications/handler.ts',
  }))
    assert.ok(keys.sourcesOf(itemNamed(name)).includes(file), `${name} uses ${file}`);
});

test('the scheduled workflow runs every suite of the extended tier once', () => {
  const lines = read('.github/workflows/extended.yml').match(/(?<=- suites: ).*/g) ?? [];

  assert.deepEqual(lines.join(' ').split(' ').sort(), Object.keys(TIERS.extended).sort());
});

test('CI runs a real-process test of each guarantee', () => {
  const guarantees = read('docs/architecture.md').match(/(?<=^\| )P\d+/gm);

  assert.deepEqual(
    Object.keys(PROMISES).filter((name) => /^P\d/.test(name)),
    guarantees,
  );
  for (const [promise, files] of Object.entries<string[]>(PROMISES)) {
    assert.notEqual(files.length, 0, promise);
    for (const file of files) {
      assert.ok(existsSync(join(projectRoot(), `test/${file}.test.ts`)), `${file} exists`);
      assert.ok(SELECTIONS.ci(file), `CI runs ${file}`);
    }
  }
});
