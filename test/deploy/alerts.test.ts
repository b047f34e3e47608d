/** The shipped alerts and the dashboard, checked with `promtool`. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { copyFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { promisify } from 'node:util';
import { JOB_PROBLEM_KINDS } from '../../src/jobs/problems/job-kinds.ts';
import { PROBLEM_TABLE } from '../../src/jobs/problems/problems.ts';
import { alertCounters } from '../helpers/alert-counters.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { unknownNames } from '../helpers/promql.ts';
import { findPromtool } from '../helpers/promtool.ts';

const ALERTS = join(projectRoot(), 'deploy', 'alerts.yml');
const CASES = join(projectRoot(), 'test', 'deploy', 'alerts.cases.yml');
const DASHBOARD = join(projectRoot(), 'deploy', 'grafana-dashboard.json');
const promtool = await findPromtool();

test('alerts use only metrics and labels that nodes export', async () => {
  const expressions = [...(await readFile(ALERTS, 'utf8')).matchAll(/^ +expr: (.+)$/gm)].map(([, text = '']) => text);

  assert.ok(expressions.length > 20);
  assert.deepEqual(expressions.flatMap(unknownNames), []);
});

test('the shipped configurations evaluate alerts more often than the default of once a minute', async () => {
  for (const file of ['prometheus.yml', 'prometheus.tls.yml', 'cluster/prometheus.yml'])
    assert.match(await readFile(join(projectRoot(), 'deploy', file), 'utf8'), /evaluation_interval: 15s/, file);
});

test('each alert fires only in its own test case', async () => {
  const { directory, run } = await setup();
  await copyFile(ALERTS, join(directory, 'alerts.yml'));
  await copyFile(CASES, join(directory, 'cases.yml'));

  const checked = await run('check', 'rules', 'alerts.yml');
  const tested = await run('test', 'rules', 'cases.yml');

  assert.match(checked.stdout, /SUCCESS: \d+ rules found/);
  assert.match(tested.stdout, /SUCCESS/);
});

test("a failure before a node's first scrape raises its alert, and an old failure does not", async () => {
  const counters = alertCounters();
  assert.ok(counters.length >= 15);

  await check(
    counters.flatMap(({ alert, metric, label }) => {
      const query = `count(ALERTS{alertname="${alert}", alertstate="firing"})`;
      const series = (values: string, started: string) => ({
        [seriesOf('s1', metric, label)]: values,
        [seriesOf('s1', 'process_start_time_seconds')]: started,
      });
      return [
        { name: `${alert}: a fresh node`, query, series: series('_ 1x4', '_ 55x4'), value: 1 },
        { name: `${alert}: the same count after a restart`, query, series: series('1x5', '-9999 55x4'), value: 1 },
        { name: `${alert}: no failure`, query, series: series('_ 0x4', '_ 55x4') },
        { name: `${alert}: a fresh Prometheus`, query, series: series('1x5', '-9999x5') },
      ];
    }),
  );
});

test('every kind of problem fires exactly one shipped alert', async () => {
  const held = (metric: string, labels = '', value = 1) => ({ [seriesOf('s1', metric, labels)]: `${value}x17` });
  const expiry = (kind: string) => ({
    ...held('carillon_expiry_timestamp_seconds', `kind="${kind}"`, 1_500),
    ...held('carillon_expiry_warning_timestamp_seconds', `kind="${kind}"`),
  });
  // The alerts of these kinds use more specific metrics.
  const ownSeries: Readonly<Record<string, Case['series']>> = {
    quarantined: held('carillon_quarantined_jobs'),
    'server-down': held('carillon_node_up', 'kind="server"', 0),
    'no-quorum': { [seriesOf('s3', 'carillon_raft_leader')]: '0x17' },
    'broken-link': held('carillon_link_broken'),
    'token-expiry': expiry('token'),
    expiry: expiry('http-certificate'),
    'stalled-clock': held('carillon_logged_time_ahead_seconds'),
    damage: held('carillon_damaged'),
  };
  const healthy = {
    [seriesOf('s3', 'carillon_cluster_info', 'cluster_name="prod", kind="server"')]: '1x17',
    [seriesOf('s3', 'carillon_raft_leader')]: '1x17',
  };
  const cases = [...PROBLEM_TABLE].map(([kind, { alert = 'CarillonProblem.+' }]) => {
    const metric = kind in JOB_PROBLEM_KINDS ? 'carillon_job_attention' : 'carillon_cluster_problem';
    const query = `count(ALERTS) and count(ALERTS{alertname=~"${alert}", alertstate="firing"})`;
    return {
      name: kind,
      query,
      series: { ...healthy, ...held(metric, `kind="${kind}"`), ...ownSeries[kind] },
      value: 1,
    };
  });

  await check([{ name: 'no problem', query: 'count(ALERTS)', series: healthy }, ...cases], 16);
});

test('a leader change neither duplicates nor hides an alert', async () => {
  const rows = [
    ['CarillonJobFailing', 'carillon_job_status', 'job_name="a", status="failed"', 1, 1],
    ['CarillonNatsStreamMessagesMissed', 'carillon_job_attention', 'job_name="a", kind="missed-messages"', 7, 7],
    ['CarillonNodeFailed', 'carillon_node_up', 'node_name="a1", kind="agent"', 0, 0],
    ['CarillonQueueDropsFailures', 'carillon_queue_dropped_failures_total', 'job_name="a", reason="age"', 0, 1],
  ] as const;

  await check(
    rows.map(([name, metric, labels, before, later]) => ({
      name,
      query: `count(last_over_time(ALERTS{alertname="${name}", alertstate="firing"}[5m]))`,
      series: {
        [seriesOf('s1', metric, labels)]: `${before}x1 stale`,
        [seriesOf('s2', metric, labels)]: `_ _ ${later}x3`,
      },
      value: 1,
    })),
  );
});

test('an expiry raises one alert from its warning time on, however many servers report it', async () => {
  const query = 'count(ALERTS{alertname="CarillonExpiresSoon", alertstate="firing"})';
  const series = (server: string, kind: string, warning: number, expiry: number) => ({
    [seriesOf(server, 'carillon_expiry_timestamp_seconds', `kind="${kind}", name="a"`)]: `${expiry}x5`,
    [seriesOf(server, 'carillon_expiry_warning_timestamp_seconds', `kind="${kind}", name="a"`)]: `${warning}x5`,
  });

  await check([
    { name: 'not yet', query, series: series('s1', 'token', 300, 900) },
    {
      name: 'soon',
      query,
      series: { ...series('s1', 'token', 200, 900), ...series('s2', 'token', 200, 900) },
      value: 1,
    },
    { name: 'expired', query, series: series('s2', 'nats-ca', 10, 20), value: 1 },
    { name: 'calendars have their own alert', query, series: series('s1', 'calendar', 200, 900) },
  ]);
});

test('stream lag raises an alert only if it is large and lasts', async () => {
  const query = 'count(ALERTS{alertname="CarillonNatsStreamLag", alertstate="firing"})';
  const lag = (server: string) => seriesOf(server, 'carillon_nats_stream_lag_messages', 'job_name="a", stream="S"');

  await check(
    [
      {
        name: 'across a failover',
        query,
        series: { [lag('s1')]: '1001x7 stale', [lag('s2')]: '_x8 1001x9' },
        value: 1,
      },
      { name: 'small', query, series: { [lag('s1')]: '1000x17' } },
      { name: 'two bursts', query, series: { [lag('s1')]: '9000x7 0 9000x8' } },
    ],
    16,
  );
});

test('the forecast of a full disk raises an alert until space is low', async () => {
  const query = 'count(ALERTS{alertname="CarillonDiskFillingUp", alertstate="firing"})';
  const remaining = seriesOf('s1', 'carillon_disk_remaining_seconds');

  await check([
    { name: 'filling up', query, series: { [remaining]: '9000-60x5' }, value: 1 },
    { name: 'freed', query, series: { [remaining]: '9000 stale' } },
    { name: 'low', query, series: { [remaining]: '60 0x4' } },
  ]);
});

test("the manual's PromQL expression detects a job that has never succeeded", async () => {
  const query = `count(${await expressionInManual('time() -')})`;
  const success = seriesOf('s1', 'carillon_job_last_success_timestamp_seconds', 'job_name="backup"');

  await check([
    { name: 'never', query, series: {}, value: 1 },
    { name: 'long ago', query, series: { [success]: '-99999x5' }, value: 1 },
    { name: 'recently', query, series: { [success]: '10x5' } },
  ]);
});

test("the manual's query for KEDA leaves out the waiting runs of a paused queue", async () => {
  const query = await expressionInManual('sum(max by (state)');
  const series = (paused: number) => ({
    [seriesOf('s1', 'carillon_queue_runs', 'job_name="mail", state="waiting"')]: '700x5',
    [seriesOf('s1', 'carillon_queue_runs', 'job_name="mail", state="running"')]: '3x5',
    [seriesOf('s1', 'carillon_queue_paused', 'job_name="mail"')]: `${paused}x5`,
  });

  await check([
    { name: 'active', query, series: series(0), value: 703 },
    { name: 'paused', query, series: series(1), value: 3 },
  ]);
});

test('dashboard panels use only metrics and labels that nodes export', async () => {
  const expressions = await panelExpressions();

  assert.ok(expressions.length > 20);
  assert.deepEqual(expressions.flatMap(unknownNames), []);
});

test('every dashboard expression is valid PromQL', async () => {
  const { directory, run } = await setup();
  const rules = (await panelExpressions()).map((text, index) => {
    // Substitute Grafana's variables.
    const expr = text.replaceAll('$__rate_interval', '1m').replaceAll('$job', 'carillon').replaceAll('$instance', '.+');
    return { record: `panel:${index}`, expr };
  });
  // JSON is YAML too.
  await writeFile(join(directory, 'panels.yml'), JSON.stringify({ groups: [{ name: 'panels', rules }] }));

  const { stdout } = await run('check', 'rules', 'panels.yml');

  assert.match(stdout, new RegExp(`SUCCESS: ${rules.length} rules found`));
});

interface Case {
  readonly name: string;
  /** One value per minute, in promtool's notation. */
  readonly series: Readonly<Record<string, string>>;
  readonly query: string;
  /** The result at the end; absent if it must be empty. */
  readonly value?: number;
}

async function check(cases: readonly Case[], minutes = 4): Promise<void> {
  const { directory, run } = await setup();
  const servers = ['s1', 's2'].map((name) => [
    seriesOf(name, 'carillon_cluster_info', 'cluster_name="prod"'),
    `1x${minutes + 1}`,
  ]);
  const tests = cases.map(({ name, series: caseSeries, query, value }) => ({
    name,
    interval: '1m',
    input_series: [...servers, ...Object.entries(caseSeries)].map(([series, values]) => ({ series, values })),
    promql_expr_test: [
      { expr: query, eval_time: `${minutes}m`, exp_samples: value === undefined ? [] : [{ labels: '{}', value }] },
    ],
  }));
  await writeFile(join(directory, 'cases.yml'), JSON.stringify({ rule_files: [ALERTS], tests }));
  assert.match((await run('test', 'rules', 'cases.yml')).stdout, /SUCCESS/);
}

function seriesOf(instance: string, metric: string, labels = ''): string {
  return `${metric}{job="carillon", instance="${instance}", ${labels}}`;
}

async function expressionInManual(start: string): Promise<string> {
  const page = await readFile(join(projectRoot(), 'docs', 'monitoring.md'), 'utf8');
  return page.split('```\n').find((block) => block.startsWith(start)) ?? assert.fail(`no block starts with ${start}`);
}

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
