/**
 * An upgrade never changes where or which commands run, or on which days. Neither does saving an unchanged job file afterwards.
 * The jobs record what ran in their output, and the HTTP jobs in the requests that they send.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { Cluster, SERVERS } from '../helpers/cluster.ts';
import { MAIN, type ProcessResult } from '../helpers/dev-node.ts';
import { releasedMain } from '../helpers/released-build.ts';
import { startWebReceiver, type WebReceiver } from '../helpers/web-receiver.ts';
import { httpJobs, type JobDocument, REFUSED_JOBS, SCHEDULED_JOBS, SHELL_JOBS } from '../released/job-files.ts';
import { untilMigrated } from '../released/migration.ts';
import { printedBy, runAttempts } from '../released/shell-outputs.ts';

const RELEASED_MAIN = await releasedMain();
const ROLES: Readonly<Record<string, string>> = { s1: 'web', s2: 'web', s3: 'db', a1: 'web' };
const SCHEDULES = [
  { key: 'daily', schedule: '0 9 * * *', starts_at: '2080-03-01T00:00:00Z' },
  { key: 'cycle', schedule: '0 9 * * 0,1 every 2 weeks from 2080-03-06' },
  { key: 'fortnight', schedule: 'every other Friday at 9:00', starts_at: '2080-03-04T00:00:00Z' },
  { key: 'next-fortnight', schedule: 'every other Friday at 9:00', starts_at: '2080-03-11T00:00:00Z' },
];

for (const [defaults, flags] of [
  ['2026', []],
  ['2027', ['--defaults', '2027']],
] as const)
  test(`jobs that were stored with the ${defaults} defaults keep their nodes, commands and days`, async (t) => {
    const site = await startWebReceiver();
    const cluster = await Cluster.create({
      command: [process.execPath, RELEASED_MAIN],
      serverArgs: [],
      checksSchemas: false,
    });
    t.after(() => Promise.all([cluster.close(), site.close()]));
    await Promise.all(SERVERS.map((name) => cluster.startServer(name, [...tagOf(name), ...flags])));
    await cluster.startAgent('a1', tagOf('a1'));
    await cluster.untilHealthy();
    const accepted = [...SHELL_JOBS, ...SCHEDULED_JOBS, ...httpJobs(site.url)];
    const all = [...accepted, ...REFUSED_JOBS.map(({ job }) => job)];
    const save = async (main: string, jobs: readonly JobDocument[]): Promise<void> => {
      const { code, out, error } = await apply(cluster, main, jobs);
      assert.equal(code, 0, out + error);
      await cluster.call('PUT', '/v1/queues/digest/schedules', { body: { schedules: SCHEDULES } });
    };
    await cluster.call('PUT', '/v1/queues/digest', { body: { timezone: 'Asia/Tokyo' } });
    await save(RELEASED_MAIN, all);
    const before = await observe(cluster, site, all);
    const assertUnchanged = (when: string) =>
      t.test(when, async () => assert.deepEqual(await observe(cluster, site, all), before));

    cluster.command = undefined;
    for (const name of SERVERS) {
      if (name === 's3') await assertUnchanged('while one server is old');
      await cluster.restart(name);
      await cluster.untilHealthy();
    }
    await cluster.untilNewestLevel();
    await untilMigrated([...cluster.servers.values()]);
    await assertUnchanged('after the upgrade of the servers');
    await save(RELEASED_MAIN, accepted);
    await assertUnchanged('after the old CLI has applied the file');
    await cluster.restart('a1');
    await cluster.untilHealthy();
    await save(MAIN, accepted);
    for (const { job, remedy } of REFUSED_JOBS)
      await t.test(`the file of ${job.name} is unchanged, or refused with a remedy`, async () => {
        for (const main of [RELEASED_MAIN, MAIN]) {
          const { code, out, error } = await apply(cluster, main, [job]);
          assert.match(out + error, code === 0 ? /^no change/ : remedy);
        }
        const copy = await apply(cluster, MAIN, [{ ...job, name: `${job.name}-copy` }]);
        assert.notEqual(copy.code, 0);
        assert.match(copy.out + copy.error, remedy);
      });
    await assertUnchanged('after the new CLI has applied the file');
  });

function tagOf(name: string): readonly string[] {
  return ['--tag', `role=${ROLES[name]}`];
}

async function apply(
  cluster: Cluster,
  main: string,
  jobs: readonly JobDocument[],
): Promise<Pick<ProcessResult, 'code' | 'out' | 'error'>> {
  const file = cluster.path('jobs.json');
  await writeFile(file, JSON.stringify(jobs));
  const env = { CARILLON_URL: cluster.anyServer.url };
  return new Promise((resolve) => {
    const child = execFile(process.execPath, [main, 'apply', '-f', file], { env }, (_failure, out, error) =>
      resolve({ code: child.exitCode, out, error }),
    );
  });
}

/** Runs every job once, and returns what must never change. */
async function observe(cluster: Cluster, site: WebReceiver, jobs: readonly JobDocument[]): Promise<object> {
  const read = async (path: string) => (await cluster.call('GET', path)).body;
  const observed: Record<string, object> = {};
  for (const { name, schedule, tags, executor } of jobs) {
    const { after_match: match = 'newest', expires_at: expiry } = await read(`/v1/jobs/${name}?consistent=true`);
    const isScheduled = schedule !== undefined && schedule !== '@manually';
    const preview = isScheduled && (await read(`/v1/jobs/${name}/preview?from=2080-01-01T00:00:00Z&count=12`));
    const earlier = site.requests.length;
    const attempts = isScheduled ? [] : await runAttempts(cluster, name);
    // A job for some of the matching nodes may choose others each time, so only their number and roles are compared.
    const roles = attempts.map(({ node_name: node }) => (tags === undefined ? 'any' : ROLES[node]));
    const nodeCount = new Set(attempts.map(({ node_name: node }) => node)).size;
    const ran =
      executor === 'http'
        ? site.requests.slice(earlier).map(({ method, path, body }) => `${method} ${path} ${body}`)
        : attempts.map(({ output }) => printedBy(output));
    assert.ok(isScheduled || ran.length > 0, `${name} has not run`);
    observed[name] = { nodeCount, roles, ran, match, expiry, times: preview?.['times'] };
  }
  const { items } = await read('/v1/queues/digest/schedules?consistent=true');
  return { ...observed, digest: (items as readonly Record<string, unknown>[]).map(({ key, next }) => [key, next]) };
}
