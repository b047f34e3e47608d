/** Entry point of `npm run bench`. See `--help` and METHODS.md for the options. */

import { mkdir, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { readArguments } from '../test/helpers/arguments.ts';
import { agents } from './agents/agents.ts';
import { ARCHIVE_TARGETS, archive } from './archive.ts';
import { ARCHIVE_S3_TARGETS, archiveS3 } from './archive-s3.ts';
import { backlog } from './backlog/backlog.ts';
import { RECLAIM_TARGETS, reclaim } from './backlog/reclaim.ts';
import { bulk } from './bulk.ts';
import { BURST_LOADS, burst } from './burst.ts';
import { CELERY_TARGETS, celery } from './celery/celery.ts';
import { startCluster } from './cluster.ts';
import { cost } from './cost.ts';
import { DISTANCE_LOADS, distance } from './distance/distance.ts';
import { DKRON_LOADS, DKRON_SIDES, dkron } from './dkron/dkron.ts';
import { LATENESS_TARGETS } from './dkron/scheduled.ts';
import { ENCRYPTION_TARGETS, encryption } from './encryption.ts';
import { entries } from './entries.ts';
import { EXPORT_TARGETS, exportRuns } from './export.ts';
import {
  backlogTargets,
  CLUSTER_TARGETS,
  DKRON_TARGETS,
  ENTRY_TARGETS,
  JOBS_TARGETS,
  RAFT_TARGETS,
  TARGETS,
} from './figure.ts';
import { file } from './file.ts';
import { type BenchContext, type Benchmark, externalCluster, FULL_SCALE } from './harness.ts';
import { herd, shellHerd, steady } from './herd.ts';
import { idle } from './idle.ts';
import { jobs } from './jobs/jobs.ts';
import { list } from './list.ts';
import { describeMachine, measureSync } from './machine.ts';
import { MEMORY_TARGETS, memory } from './memory/memory.ts';
import { startNode } from './node.ts';
import { page } from './page/page.ts';
import { PATTERNS } from './patterns/loads.ts';
import { patterns } from './patterns/patterns.ts';
import { PAYLOAD_BACKLOG_TARGETS, payloadBacklog } from './payloads/payload-backlog.ts';
import { PAYLOAD_LOADS, PAYLOAD_TARGETS, payloads } from './payloads/payloads.ts';
import { PRODUCTION_LOADS, PRODUCTION_TARGETS, production } from './production/production.ts';
import { SOAK_TARGETS, soak } from './production/soak.ts';
import { createProgress } from './progress.ts';
import { RESULT_NAMES, saveResult } from './publish/results.ts';
import { put } from './put.ts';
import { delayed, QUEUE_LOADS, QUEUE_TARGETS, queues } from './queues/queues.ts';
import { QUEUE_SIDES } from './queues/sides.ts';
import { etcd } from './raft/etcd.ts';
import { failover } from './raft/failover.ts';
import { jobPut } from './raft/job-put.ts';
import { raft, raftSlowDisk } from './raft/raft.ts';
import { RANKING_TARGETS, ranking } from './ranking.ts';
import { makeReport, type Section, writeMarkdown } from './report.ts';
import { ROW_TARGETS, rows } from './rows.ts';
import { runAndWait } from './run-and-wait.ts';
import type { Scale } from './scale.ts';
import { outage } from './schedules/outage.ts';
import { DUE_AT_ONCE_TARGET, SCHEDULE_LOADS, SCHEDULE_TARGETS, schedules } from './schedules/schedules.ts';
import { SCRUB_TARGETS, scrub } from './scrub.ts';
import { SEARCH_TARGETS, search } from './search.ts';
import { measureWakeUp } from './wake-up.ts';
import { WORKFLOW_TARGETS, workflows } from './workflows.ts';

/** In report order. `idle` comes first, while the machine is still quiet. */
const BENCHMARKS: ReadonlyMap<string, Benchmark> = new Map([
  ['idle', idle],
  ['run-and-wait', runAndWait],
  ['bulk', bulk],
  ['workflows', workflows],
  ['put', put],
  ['file', file],
  ['list', list],
  ['ranking', ranking],
  ['page', page],
  ['jobs', jobs],
  ['backlog', backlog],
  ['reclaim', reclaim],
  ['schedules', schedules],
  ['outage', outage],
  ['search', search],
  ['export', exportRuns],
  ['scrub', scrub],
  ['archive', archive],
  ['archive-s3', archiveS3],
  ['burst', burst],
  ['herd', herd],
  ['shell-herd', shellHerd],
  ['steady', steady],
  ['raft', raft],
  ['raft-slow-disk', raftSlowDisk],
  ['job-put', jobPut],
  ['failover', failover],
  ['etcd', etcd],
  ['entries', entries],
  ['rows', rows],
  ['cost', cost],
  ['dkron', dkron],
  ['queues', queues],
  ['payloads', payloads],
  ['payload-backlog', payloadBacklog],
  ['patterns', patterns],
  ['celery', celery],
  ['production', production],
  ['soak', soak],
  ['memory', memory],
  ['distance', distance],
  ['agents', agents],
  ['delayed', delayed],
  ['encryption', encryption],
]);

const SYNC_MS = 500;
const WAKE_UP_MS = 300;

const { values, positionals } = readCommandLine();
const scale = readScale();
const resultName = RESULT_NAMES.find((name) => name === values.save);
if (resultName !== values.save) fail(`--save ${values.save}: expected one of ${RESULT_NAMES.join(', ')}`);
const directory = resolve(values.out ?? join('bench', 'out'));
await mkdir(directory, { recursive: true });
const progress = createProgress(process.stderr, join(directory, 'results.log'));
const urls = (values.url ?? '').split(',').filter((url) => url !== '');
const isCluster = values.cluster === true;
const context: BenchContext = {
  scale,
  progress,
  open: () => {
    if (urls.length > 0) return Promise.resolve(externalCluster(urls));
    return isCluster ? startCluster() : startNode();
  },
  startNode: urls.length > 0 || isCluster ? null : startNode,
};
const sections: Section[] = [];
const machine = describeMachine();
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  // Exit handlers kill the child processes.
  process.once(signal, () => process.exit(130));
}
for (const [benchmark, run] of BENCHMARKS) {
  // `memory` takes two hours, so it runs only on request.
  if (positionals.length > 0 ? !positionals.includes(benchmark) : run === memory) continue;
  const sync = measureSync(SYNC_MS);
  const wakeUp = await measureWakeUp(WAKE_UP_MS);
  try {
    sections.push({ benchmark, sync, wakeUp, figures: await run(context) });
  } catch (error) {
    // Continue with the other benchmarks.
    const text = error instanceof Error ? error.message : String(error);
    progress.step(`${benchmark}: ${text}`);
    sections.push({ benchmark, sync, wakeUp, figures: [], error: text });
  }
}
progress.done();
const targets = [
  ...(isCluster || urls.length > 0 ? CLUSTER_TARGETS : TARGETS),
  ...RAFT_TARGETS,
  ...ENTRY_TARGETS,
  ...ROW_TARGETS,
  ...JOBS_TARGETS,
  ...backlogTargets(scale.isFillOnly ? [] : scale.backlogs),
  ...RECLAIM_TARGETS,
  ...DKRON_TARGETS,
  ...LATENESS_TARGETS,
  ...QUEUE_TARGETS,
  ...PAYLOAD_TARGETS,
  ...PAYLOAD_BACKLOG_TARGETS,
  ...CELERY_TARGETS,
  ...PRODUCTION_TARGETS,
  ...SCHEDULE_TARGETS,
  DUE_AT_ONCE_TARGET,
  ...SEARCH_TARGETS,
  ...RANKING_TARGETS,
  ...EXPORT_TARGETS,
  ...SCRUB_TARGETS,
  ...ARCHIVE_TARGETS,
  ...ARCHIVE_S3_TARGETS,
  ...SOAK_TARGETS,
  ...MEMORY_TARGETS,
  ...WORKFLOW_TARGETS,
  ...ENCRYPTION_TARGETS,
];
const selected = targets.filter((target) => sections.some(({ benchmark }) => benchmark === target.benchmark));
const report = makeReport(machine, scale, sections, selected);
await writeFile(join(directory, 'report.json'), `${JSON.stringify(report, null, 2)}\n`);
await writeFile(join(directory, 'report.md'), writeMarkdown(report));
process.stdout.write(writeMarkdown(report));
process.stderr.write(`\nwritten: ${join(directory, 'report.md')} and report.json\n`);
if (resultName !== undefined && sections.every(({ error }) => error === undefined)) {
  saveResult(resultName, report, process.argv.slice(2));
  process.stderr.write(`saved: bench/results/${resultName}.json; \`npm run bench:publish\` updates the pages\n`);
}
// A missed target is only reported. A failed benchmark fails the command.
const hasFailed = sections.some(
  ({ error, figures }) => error !== undefined || figures.some((figure) => figure.isFailure),
);
process.exit(hasFailed ? 1 : 0);

function readCommandLine() {
  const names = [...BENCHMARKS.keys()].join(', ');
  const usage = `npm run bench -- [BENCHMARK…] [--seconds N] [--best-of N] [--warm-up N] [--kills N] [--stored N,…] [--backlogs N,…] [--runs N] [--prepared DIR [--fill-only]] [--rounds N] [--sides NAME,…] [--loads NAME,…] [--baseline DIR] [--keep N] [--rate N] [--workers N] [--agents N] [--cluster] [--url URL,…] [--out DIR] [--save NAME]; benchmarks: ${names}`;
  const parsed = readArguments('bench', usage, {
    allowPositionals: true,
    options: {
      seconds: { type: 'string' },
      'best-of': { type: 'string' },
      'warm-up': { type: 'string' },
      kills: { type: 'string' },
      stored: { type: 'string' },
      backlogs: { type: 'string' },
      runs: { type: 'string' },
      prepared: { type: 'string' },
      'fill-only': { type: 'boolean' },
      rounds: { type: 'string' },
      sides: { type: 'string' },
      loads: { type: 'string' },
      baseline: { type: 'string' },
      keep: { type: 'string' },
      rate: { type: 'string' },
      workers: { type: 'string' },
      agents: { type: 'string' },
      cluster: { type: 'boolean' },
      url: { type: 'string' },
      save: { type: 'string' },
      out: { type: 'string' },
    },
  });
  const unknown = parsed.positionals.filter((name) => !BENCHMARKS.has(name));
  return unknown.length === 0 ? parsed : fail(`unknown benchmark: ${unknown.join(', ')}; available: ${names}`);
}

function readScale(): Scale {
  const seconds = parseInteger('seconds', values.seconds, FULL_SCALE.seconds);
  const rounds = FULL_SCALE.herdSeconds / FULL_SCALE.seconds;
  const isFillOnly = values['fill-only'] === true;
  if (isFillOnly && values.prepared === undefined) fail('--fill-only requires --prepared DIR');
  const sides = parseSelection('sides', values.sides, [...QUEUE_SIDES, ...DKRON_SIDES]);
  if (values.baseline === undefined && sides?.some((side) => side.startsWith('baseline')))
    fail('a baseline side requires --baseline DIR');
  return {
    ...FULL_SCALE,
    sides,
    loads: parseSelection('loads', values.loads, [
      ...QUEUE_LOADS,
      ...Object.keys(PAYLOAD_LOADS),
      ...Object.keys(PATTERNS),
      ...PRODUCTION_LOADS,
      ...DKRON_LOADS,
      ...DISTANCE_LOADS,
      ...BURST_LOADS,
      ...SCHEDULE_LOADS,
    ]),
    baselineDirectory: values.baseline === undefined ? null : resolve(values.baseline),
    keptResults: parseInteger('keep', values.keep, FULL_SCALE.keptResults, 10_000_000),
    loadSeconds: values.seconds === undefined ? null : seconds,
    loadRate: values.rate === undefined ? null : parseInteger('rate', values.rate, 0),
    workers: parseInteger('workers', values.workers, FULL_SCALE.workers, 100_000),
    agents: parseInteger('agents', values.agents, FULL_SCALE.agents, 5_000),
    seconds,
    warmUpSeconds: parseInteger('warm-up', values['warm-up'], FULL_SCALE.warmUpSeconds),
    warmUpCalls: values['warm-up'] === undefined ? FULL_SCALE.warmUpCalls : Number.POSITIVE_INFINITY,
    bestOf: parseInteger('best-of', values['best-of'], FULL_SCALE.bestOf),
    jobCounts: parseSizes('stored', values.stored) ?? FULL_SCALE.jobCounts,
    backlogs: parseSizes('backlogs', values.backlogs) ?? FULL_SCALE.backlogs,
    searchedRuns: parseInteger('runs', values.runs, FULL_SCALE.searchedRuns, 10_000_000),
    largePayloads: parseInteger('runs', values.runs, FULL_SCALE.largePayloads, 10_000_000),
    archivedSegments: parseInteger('runs', values.runs, FULL_SCALE.archivedSegments, 10_000_000),
    dueSchedules: parseInteger('runs', values.runs, FULL_SCALE.dueSchedules, 10_000_000),
    preparedDirectory: values.prepared === undefined ? null : resolve(values.prepared),
    isFillOnly,
    kills: parseInteger('kills', values.kills, FULL_SCALE.kills),
    rounds: parseInteger('rounds', values.rounds, FULL_SCALE.rounds),
    roundSeconds: values.seconds === undefined ? FULL_SCALE.roundSeconds : seconds,
    herdSeconds: Math.max(2 * FULL_SCALE.herdEverySeconds, seconds * rounds),
  };
}

function parseInteger(name: string, text: string | undefined, defaultValue: number, max = 9_999): number {
  if (text === undefined) return defaultValue;
  const isValid = /^[1-9][0-9]*$/.test(text) && Number(text) <= max;
  return isValid ? Number(text) : fail(`--${name} ${text}: expected an integer from 1 to ${max}`);
}

function parseSelection(name: string, list: string | undefined, known: readonly string[]): readonly string[] | null {
  const allowed = [...new Set(known)].join(', ');
  return (
    list?.split(',').map((key) => (known.includes(key) ? key : fail(`--${name} ${key}: expected one of ${allowed}`))) ??
    null
  );
}

function parseSizes(name: string, list: string | undefined): readonly number[] | undefined {
  return list
    ?.split(',')
    .map((text) =>
      /^[1-9][0-9]{0,6}$/.test(text) ? Number(text) : fail(`--${name} ${text}: expected numbers such as 10000,150000`),
    );
}

function fail(message: string): never {
  process.stderr.write(`bench: ${message}\n`);
  process.exit(2);
}
