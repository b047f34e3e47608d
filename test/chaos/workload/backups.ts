/** Takes backups, and restores each into a new cluster, which must then do the work that was unfinished in the backup. */

import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { freePort } from '../../helpers/free-port.ts';
import { startNatsServer } from '../../helpers/nats-server.ts';
import { Application } from '../applications/application.ts';
import { checkLedger, unfinishedDuring } from '../checks/check-ledger.ts';
import { emptyLedger, type FinalState, type Finding, type Item } from '../checks/ledger.ts';
import { runCli } from '../cluster/build.ts';
import { ADMIN_TOKEN, call } from '../cluster/http.ts';
import { NodeProcess } from '../cluster/node-process.ts';
import { untilNewestLevel } from '../cluster/upgrade.ts';
import { STALL_MS_MAX, until } from '../cluster/wait.ts';
import { Api } from './api.ts';
import { jobsOf, readFinalState, runRemainingWork } from './drain.ts';
import { QUEUES, WORKER_JOBS } from './jobs.ts';
import { accountForRestore, sourceOf } from './streams.ts';
import { replay } from './submit.ts';
import type { Team, World } from './team.ts';

export interface Backup {
  readonly name: string;
  readonly file: string;
  readonly fromMs: number;
  readonly toMs: number;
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
    const restored = await runCli(server.build, server.spec.url, ADMIN_TOKEN, ['restore', backup.file]);
    const unfinished = unfinishedDuring(world.ledger, state, backup.fromMs, backup.toMs);
    if (restored.code === 0)
      findings.push(...(await checkRestored({ ...world, admin, directory }, teams, unfinished, backup)));
    else report(`does not restore: ${restored.error.trim()}`);
  } finally {
    await server.kill();
    await nats.stop();
  }
  return findings.map((finding) => ({ ...finding, text: `${backup.name}: ${finding.text}` }));
}

async function checkRestored(
  world: World,
  teams: readonly Team[],
  unfinished: readonly Item[],
  backup: Backup,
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
  for (const job of teams.flatMap((team) => QUEUES.map((role) => team.job(role)))) {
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
  const accounts = teams.map((team) => accountForRestore(admin, team, ledger, backup.toMs));
  await Promise.all([runRemainingWork(admin, teams, ledger), ...accounts]).finally(() => worker.kill());
  const state = await readFinalState(admin, teams, ledger);
  await writeFile(join(directory, 'ledger.json'), JSON.stringify({ ...ledger, state }, null, 1));
  coverage.add('checked', 'restores');
  coverage.add('checked', 'restored-items', unfinished.length);
  coverage.add('checked', 'restored-replays', ledger.replays.length);
  // Retention applies to history, and so excuses no loss of unfinished work.
  const jobs = Object.entries(state.jobs).map(([name, job]) => [name, { ...job, droppedFailures: 0 }]);
  return checkLedger(ledger, { ...state, jobs: Object.fromEntries(jobs) });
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
