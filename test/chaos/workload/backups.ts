/** Takes backups, and restores each into a new cluster, which must show the same state or do the unfinished work. */

import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { freePort } from '../../helpers/free-port.ts';
import { startNatsServer } from '../../helpers/nats-server.ts';
import { Application } from '../applications/application.ts';
import { checkLedger, unfinishedDuring } from '../checks/check-ledger.ts';
import { checkRestoredView, type Reading } from '../checks/check-restored-view.ts';
import { emptyLedger, type FinalState, type Finding, findingFor, type Item } from '../checks/ledger.ts';
import { type CliResult, runCli } from '../cluster/build.ts';
import { ADMIN_TOKEN, call } from '../cluster/http.ts';
import { NodeProcess } from '../cluster/node-process.ts';
import { Relay } from '../cluster/relay.ts';
import { untilNewestLevel } from '../cluster/upgrade.ts';
import { STALL_MS_MAX, until } from '../cluster/wait.ts';
import { Api } from './api.ts';
import { jobsOf, readFinalState, runRemainingWork } from './drain.ts';
import { QUEUES, WORKER_JOBS } from './jobs.ts';
import { generalReads, jobReads, readAll } from './reads.ts';
import { BURST_JOBS } from './schedules.ts';
import { sourceOf, unaccountedMessages } from './streams.ts';
import { publish, replay } from './submit.ts';
import type { Team, World } from './team.ts';

export interface Backup {
  readonly name: string;
  readonly file: string;
  readonly fromMs: number;
  readonly toMs: number;
  /** The API responses at backup time. Only recorded for an idle cluster. */
  readonly view?: readonly Reading[];
}

/** Longer than the intervals at which a server looks for work. */
const RESTORE_STALL_MS = 2_500;
const RESTORE_WITHIN_MS = 15 * 60_000;
const DAILY_READS: ReadonlySet<string> = new Set(['stats', 'job-stats', 'job-ranking']);

/** Call this while nothing changes, and all servers have applied the whole log. */
export async function takeIdleBackup(world: World): Promise<Backup> {
  const { admin, coverage } = world;
  const jobs = await admin.read<{ name: string }[]>('/v1/jobs');
  // The jobs of the burst are alike, so only the first is read in detail.
  const distinct = jobs.filter(({ name }) => !BURST_JOBS.slice(1).includes(name));
  const reads = await Promise.all(distinct.map(({ name }) => jobReads(admin, name)));
  // Only the run list exceeds one page, so it alone is also read with a job filter.
  const own = reads.flat().filter(({ operation, path }) => operation === 'run-find' || !path.includes('&job='));
  // Statistics count back from today, which may end before the restore.
  const isDayEnding = new Date(Date.now() + RESTORE_WITHIN_MS).getUTCDate() !== new Date().getUTCDate();
  const readings = await readAll(admin, [...generalReads(), ...own]);
  const view = readings.filter(({ operation }) => !(isDayEnding && DAILY_READS.has(operation)));
  for (const { operation, status } of readings) if (status === 200) coverage.add('reads', operation);
  return { ...(await takeBackup(world, 'backup-of-idle-cluster')), view };
}

/** Tries the servers in turn, until a download is complete. */
export async function takeBackup({ admin, directory }: World, name: string): Promise<Backup> {
  const { servers } = admin.options;
  const file = join(directory, `${name}.jsonl.gz`);
  const fromMs = performance.now();
  let turn = 0;
  await until('a backup is complete', async () => {
    turn += 1;
    const options = { headers: { Authorization: `Bearer ${ADMIN_TOKEN}` }, signal: AbortSignal.timeout(STALL_MS_MAX) };
    const bytes = await fetch(`${servers[turn % servers.length]?.spec.url}/v1/backup?consistent=true`, options)
      .then((response) => (response.ok ? response.arrayBuffer() : undefined))
      .catch(() => undefined);
    if (bytes !== undefined) await writeFile(file, Buffer.from(bytes));
    return bytes !== undefined;
  });
  return { name, file, fromMs, toMs: performance.now() };
}

/** Call this after the original cluster has stopped. `state` is that cluster's final state. */
export async function checkBackup(
  world: World,
  teams: readonly Team[],
  state: FinalState,
  backup: Backup,
  jetStreamUrl: string,
): Promise<Finding[]> {
  const directory = join(world.directory, backup.name);
  const findings: Finding[] = [];
  const report = (text: string): void => void findings.push({ rule: 'backup', text, circumstances: [] });
  await mkdir(join(directory, 'logs'), { recursive: true });
  // A restored cluster that has handled these has handled all earlier messages.
  const lastMessagesMs = performance.now();
  if (backup.view === undefined) for (const team of teams) await publish(team, { failures: 0 });
  const nats = await startNatsServer();
  const server = await startServer(world, directory, ['--nats-url', nats.url, '--jetstream-url', jetStreamUrl], () =>
    report('the new server exited'),
  );
  const cli = (...args: string[]) => runCli(world.build, server.spec.url, ADMIN_TOKEN, args);
  try {
    const verified = await cli('backup', 'show', backup.file, '--verify');
    if (verified.code === 0) world.coverage.add('checked', 'verified-backups');
    else if (!verified.error.includes("unknown option '--verify'"))
      report(`does not verify: ${verified.error}${verified.out.slice(-600)}`);
    await until('the new server is ready', async () => (await call(server, 'GET', '/readyz'))?.status === 200);
    const admin = new Api({ ...world.admin.options, servers: [server] });
    await untilNewestLevel(admin, server.build);
    const restored = await restoreSlowly(world, server, backup);
    const unfinished = unfinishedDuring(world.ledger, state, backup.fromMs, backup.toMs);
    const restoredWorld = { ...world, admin, directory };
    if (restored.code !== 0) report(`does not restore: ${restored.error.trim()}`);
    else if (backup.view !== undefined) findings.push(...(await checkView(restoredWorld, backup.view)));
    else findings.push(...(await checkWork(restoredWorld, teams, unfinished, backup, lastMessagesMs)));
  } finally {
    await server.kill();
    await nats.stop();
  }
  return findings.map((finding) => ({ ...finding, text: `${backup.name}: ${finding.text}` }));
}

/** An aimed fault: the last request is late, so the server spends some time with all rows but an unfinished restore. */
async function restoreSlowly({ coverage }: World, server: NodeProcess, { file }: Backup): Promise<CliResult> {
  const { hostname: host, port } = new URL(server.spec.url);
  const relay = await Relay.start(host, { host, port: Number(port) });
  relay.delayMsOf = (data) => {
    if (!data.includes('"step":"end"')) return 0;
    relay.delayMsOf = () => 0;
    coverage.add('aimed', 'stall-restore');
    return RESTORE_STALL_MS;
  };
  return runCli(server.build, `http://${host}:${relay.port}`, ADMIN_TOKEN, ['restore', file]).finally(() =>
    relay.close(),
  );
}

async function checkView({ admin, directory, coverage }: World, original: readonly Reading[]): Promise<Finding[]> {
  const restored = await readAll(admin, original);
  const findings = [...checkRestoredView(original, restored)];
  coverage.add('checked', 'restored-responses', restored.length);
  if (findings.length > 0) await writeFile(join(directory, 'views.json'), JSON.stringify({ original, restored }));
  return findings;
}

async function checkWork(
  world: World,
  teams: readonly Team[],
  unfinished: readonly Item[],
  backup: Backup,
  lastMessagesMs: number,
): Promise<readonly Finding[]> {
  const { admin, build, directory, witness, coverage } = world;
  const ledger = emptyLedger();
  for (const item of world.ledger.items) {
    // Other accepted work may or may not be in the backup. Retries and ended delays have a new order.
    const { concurrencyKey: _key, run: _run, ...rest } = { ...item, circumstances: [...item.circumstances] };
    if (unfinished.includes(item)) ledger.items.push({ ...rest, run: item.run ?? '' });
    else ledger.items.push({ ...rest, outcome: item.outcome === 'refused' ? 'refused' : 'unknown' });
  }
  witness.deliveries = ledger.deliveries;
  for (const submission of world.submissions)
    if (submission.items.every((item) => unfinished.includes(item)))
      ledger.replays.push(...(await replay(admin, submission)));
  // The backup may have been taken during a pause or a typo.
  for (const job of teams.flatMap((team) => [...QUEUES, 'held'].map((role) => team.job(role)))) {
    await admin.require(`PUT /v1/queues/${job}`, { disabled: false, tags: jobsOf(teams).get(job)?.['tags'] ?? null });
    await admin.require(`POST /v1/jobs/${job}/resume`);
  }
  for (const team of teams) await admin.require(`PUT /v1/queues/${team.job('stream')}`, sourceOf(team));
  const worker = await Application.start({
    language: 'typescript',
    build,
    directory,
    urls: admin.options.servers.map(({ spec }) => spec.url),
    token: ADMIN_TOKEN,
    witness: witness.url,
    slots: 16,
    queues: teams.flatMap((team) => WORKER_JOBS.map((role) => team.job(role))),
  });
  const unaccountedSince = async (sinceMs: number): Promise<Item[]> =>
    (await Promise.all(teams.map((team) => unaccountedMessages(admin, team, ledger, sinceMs)))).flat();
  try {
    await until(
      'the restored cluster has read the streams',
      async () => (await unaccountedSince(lastMessagesMs)).length === 0,
    );
    await runRemainingWork(admin, teams, ledger);
  } finally {
    worker.kill();
  }
  const lostMessages = (await unaccountedSince(backup.toMs)).map((item) =>
    findingFor('accounted', item, 'is newer than the backup, but neither ran nor is in a recorded range'),
  );
  const state = await readFinalState(admin, teams, ledger);
  await writeFile(join(directory, 'ledger.json'), JSON.stringify({ ...ledger, state }, null, 1));
  coverage.add('checked', 'restores');
  coverage.add('checked', 'restored-items', unfinished.length);
  coverage.add('checked', 'restored-replays', ledger.replays.length);
  // Retention applies to history, and so excuses no loss of unfinished work.
  const jobs = Object.entries(state.jobs).map(([name, job]) => [name, { ...job, droppedFailures: 0 }]);
  return [...lostMessages, ...checkLedger(ledger, { ...state, jobs: Object.fromEntries(jobs) })];
}

async function startServer(
  world: World,
  directory: string,
  natsArgs: readonly string[],
  onExit: () => void,
): Promise<NodeProcess> {
  const address = `127.0.0.1:${await freePort()}`;
  const server = new NodeProcess({
    name: 'restored',
    kind: 'server',
    number: 1,
    build: world.rollbackBuild ?? world.build,
    directory: join(directory, 'data'),
    logFile: join(directory, 'logs', 'server.log'),
    prefix: [],
    args: [
      ...['--cluster', 'chaos', '--bootstrap-expect', '1', ...natsArgs, '--http-addr', address],
      ...['--cluster-key-file', join(world.directory, 'cluster.key'), '--tag', 'shell=yes', '--slots', '4'],
      ...[
        '--api-token-file',
        join(world.directory, 'api-token'),
        '--functions-dir',
        join(world.directory, 'functions'),
      ],
    ],
    environment: {},
    url: `http://${address}`,
    onExit,
  });
  server.start();
  return server;
}
