import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { METRICS } from '../../src/base/metrics/metrics.ts';
import { startDevNode, until } from '../helpers/dev-node.ts';
import { findPromtool } from '../helpers/promtool.ts';

const promtool = await findPromtool();

// https://prometheus.io/docs/practices/naming/ and https://prometheus.io/docs/instrumenting/exposition_formats/
test("a node's metrics follow Prometheus's format and naming conventions, and are compressed on request", async (t) => {
  const node = await startDevNode({ args: ['--job-metrics', '10', '--dkron-metrics'] });
  t.after(() => node.stop());
  await node.call('POST', '/v1/jobs', { body: { name: 'one', schedule: '@manually', command: 'true' } });
  await node.call('POST', '/v1/jobs/one/run');

  const page = await until('the metrics show the run', async () => {
    const text = await (await fetch(`${node.url}/metrics`)).text();
    return text.includes('carillon_job_status{job_name="one",status="success"} 1\n') ? text : undefined;
  });
  const { stdout, stderr, status } = spawnSync(promtool, ['check', 'metrics'], { input: page, encoding: 'utf8' });

  assert.match(page, /^carillon_cluster_info\{cluster_name="dev",kind="server"\} 1$/m);
  assert.deepEqual([stdout, stderr, status], ['', '', 0]);
  for (const [accepted, encoding] of [
    ['br, GZIP;q=0.5', 'gzip'],
    ['gzip; q=0', null],
    ['identity', null],
  ] as const) {
    const response = await fetch(`${node.url}/metrics`, { headers: { 'Accept-Encoding': accepted } });
    assert.equal(response.headers.get('Content-Encoding'), encoding);
    assert.match(await response.text(), /^carillon_build_info/m);
  }
});

test('of all metrics that any node can export, only two released ones break the naming conventions', () => {
  const families = Object.entries(METRICS).map(([name, { kind, help, labels }]) => {
    const series = `${name}${kind === 'histogram' ? '_count' : ''}{${labels.map((label) => `${label}="a"`).join()}}`;
    return `# HELP ${name} ${help}\n# TYPE ${name} ${kind}\n${series} 1\n`;
  });

  const { stderr } = spawnSync(promtool, ['check', 'metrics'], { input: families.join(''), encoding: 'utf8' });

  assert.deepEqual(stderr.match(/^\S+/gm), ['carillon_cluster_certificate_days', 'carillon_http_certificate_days']);
});
