/** The shipped alerts and the dashboard, checked with `promtool`. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { copyFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { promisify } from 'node:util';
import { projectRoot } from '../helpers/project-root.ts';
import { unknownNames } from '../helpers/promql.ts';
import { findPromtool } from '../helpers/promtool.ts';

const ALERTS = join(projectRoot(), 'deploy', 'alerts.yml');
const CASES = join(projectRoot(), 'test', 'deploy', 'alerts.cases.yml');
const DASHBOARD = join(projectRoot(), 'deploy', 'grafana-dashboard.json');
const promtool = await findPromtool();

test('each alert asks for metrics and labels that nodes have', async () => {
  const expressions = [...(await readFile(ALERTS, 'utf8')).matchAll(/^ +expr: (.+)$/gm)].map(([, text = '']) => text);

  assert.ok(expressions.length > 20);
  assert.deepEqual(expressions.flatMap(unknownNames), []);
});

test('each alert fires in its case and in no other', async () => {
  const { directory, run } = await setup();
  await copyFile(ALERTS, join(directory, 'alerts.yml'));
  await copyFile(CASES, join(directory, 'cases.yml'));

  const checked = await run('check', 'rules', 'alerts.yml');
  const tested = await run('test', 'rules', 'cases.yml');

  assert.match(checked.stdout, /SUCCESS: \d+ rules found/);
  assert.match(tested.stdout, /SUCCESS/);
});

test('each panel of the dashboard asks for metrics and labels that nodes have', async () => {
  const expressions = await panelExpressions();

  assert.ok(expressions.length > 20);
  assert.deepEqual(expressions.flatMap(unknownNames), []);
});

test('Prometheus can read each expression of the dashboard', async () => {
  const { directory, run } = await setup();
  const rules = (await panelExpressions()).map((text, at) => {
    // Grafana puts these in.
    const expr = text.replaceAll('$__rate_interval', '1m').replaceAll('$job', 'carillon').replaceAll('$instance', '.+');
    return { record: `panel:${at}`, expr };
  });
  // JSON is YAML too.
  await writeFile(join(directory, 'panels.yml'), JSON.stringify({ groups: [{ name: 'panels', rules }] }));

  const { stdout } = await run('check', 'rules', 'panels.yml');

  assert.match(stdout, new RegExp(`SUCCESS: ${rules.length} rules found`));
});

async function setup() {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-alerts-'));
  after(() => rm(directory, { recursive: true }));
  return { directory, run: (...args: string[]) => promisify(execFile)(promtool, args, { cwd: directory }) };
}

async function panelExpressions(): Promise<string[]> {
  const { panels } = JSON.parse(await readFile(DASHBOARD, 'utf8')) as {
    readonly panels: readonly { readonly targets?: readonly { readonly expr: string }[] }[];
  };
  return panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
}
