/** `npm run bench`, with the options that `--help` shows: see README.md beside it. */
import { mkdir, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { readArguments } from '../test/helpers/arguments.ts';
import { agents } from './agents/agents.ts';
import { backlog } from './backlog/backlog.ts';
import { bulk } from './bulk.ts';
import { startCluster } from './cluster.ts';
import { cost } from './cost.ts';
import { DKRON_LOADS, DKRON_SIDES, dkron } from './dkron.ts';
import { ENCRYPTION_FLOORS, encryption } from './encryption.ts';
import { entries } from './entries.ts';
import { etcd } from './etcd.ts';
import {
  backlogFloors,
  CLUSTER_FLOORS,
  DKRON_FLOORS,
  ENTRY_FLOORS,
  FLOORS,
  JOBS_FLOORS,
  RAFT_FLOORS,
} from './figure.ts';
import { file } from './file.ts';
import { formatSwitch, formatSwitchFloors } from './format-switch/format-switch.ts';
import { type BenchContext, FULL_SCALE, type Question, runningCluster, type Scale } from './harness.ts';
import { herd, shellHerd, steady } from './herd.ts';
import { idle } from './idle.ts';
import { jobs } from './jobs.ts';
import { list } from './list.ts';
import { describeMachine, measureSync } from './machine.ts';
import { startNode } from './node.ts';
import { page } from './page.ts';
import { PRODUCTION_FLOORS, PRODUCTION_LOADS, production } from './production/production.ts';
import { SOAK_FLOORS, soak } from './production/soak.ts';
import { createProgress } from './progress.ts';
import { put } from './put.ts';
import { QUEUE_SIDES } from './queues/sides.ts';
import { delayed, QUEUE_FLOORS, QUEUE_LOADS, queues } from './queues.ts';
import { raft, raftSlowDisk } from './raft.ts';
import { failover } from './raft-failover.ts';
import { jobPut } from './raft-job-put.ts';
import { makeReport, type Section, writeMarkdown } from './report.ts';
import { ROW_TARGETS, rows } from './rows.ts';
import { runAndWait } from './run-and-wait.ts';
import { measureWakeUp } from './wake-up.ts';
import { way } from './way.ts';
import { WORKFLOW_FLOORS, workflows } from './workflows.ts';

/** In the order of the report; idle first, while the machine is. */
const QUESTIONS: ReadonlyMap<string, Question> = new Map([
  ['idle', idle],
  ['run-and-wait', runAndWait],
  ['bulk', bulk],
  ['workflows', workflows],
  ['put', put],
  ['file', file],
  ['list', list],
  ['page', page],
  ['jobs', jobs],
  ['backlog', backlog],
  ['format-switch', formatSwitch],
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
  ['production', production],
  ['soak', soak],
  ['agents', agents],
  ['delayed', delayed],
  ['encryption', encryption],
  ['way', way],
]);

const SYNC_MS = 500;
const WAKE_UP_MS = 300;

const { values, positionals } = readQuestions();
const progress = createProgress(process.stderr);
const scale = readScale();
const urls = (values.url ?? '').split(',').filter((url) => url !== '');
const isCluster = values.cluster === true;
const context: BenchContext = {
  scale,
  progress,
  open: () => {
    if (urls.length > 0) return Promise.resolve(runningCluster(urls));
    return isCluster ? startCluster() : startNode();
  },
  startNode: urls.length > 0 || isCluster ? null : startNode,
};
const sections: Section[] = [];
const machine = describeMachine();
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  // The nodes that were started end with this process.
  process.once(signal, () => process.exit(130));
}
for (const [question, ask] of QUESTIONS) {
  if (positionals.length > 0 && !positionals.includes(question)) continue;
  const sync = measureSync(SYNC_MS);
  const wakeUp = await measureWakeUp(WAKE_UP_MS);
  try {
    sections.push({ question, sync, wakeUp, figures: await ask(context) });
  } catch (error) {
    // The other questions still have answers.
    const text = error instanceof Error ? error.message : String(error);
    progress.step(`${question}: ${text}`);
    sections.push({ question, sync, wakeUp, figures: [], error: text });
  }
}
progress.done();
const floors = [
  ...(isCluster || urls.length > 0 ? CLUSTER_FLOORS : FLOORS),
  ...RAFT_FLOORS,
  ...ENTRY_FLOORS,
  ...ROW_TARGETS,
  ...JOBS_FLOORS,
  ...backlogFloors(scale.isFillOnly ? [] : scale.backlogs),
  ...formatSwitchFloors(scale),
  ...DKRON_FLOORS,
  ...QUEUE_FLOORS,
  ...PRODUCTION_FLOORS,
  ...SOAK_FLOORS,
  ...WORKFLOW_FLOORS,
  ...ENCRYPTION_FLOORS,
];
const asked = floors.filter((floor) => sections.some(({ question }) => question === floor.question));
const report = makeReport(machine, scale, sections, asked);
const directory = resolve(values.out ?? join('bench', 'out'));
await mkdir(directory, { recursive: true });
await writeFile(join(directory, 'report.json'), `${JSON.stringify(report, null, 2)}\n`);
await writeFile(join(directory, 'report.md'), writeMarkdown(report));
process.stdout.write(writeMarkdown(report));
process.stderr.write(`\nwritten: ${join(directory, 'report.md')} and report.json\n`);
// A floor that is not met is told, it is no failure of the program; a question without an answer is.
const hasFailed = sections.some(({ error, figures }) => error !== undefined || figures.some((one) => one.isFailure));
process.exit(hasFailed ? 1 : 0);

function readQuestions() {
  const names = [...QUESTIONS.keys()].join(', ');
  const usage = `npm run bench -- [QUESTION…] [--seconds N] [--best-of N] [--warm-up N] [--kills N] [--stored N,…] [--backlogs N,…] [--runs N] [--servers N] [--prepared DIR [--fill-only]] [--rounds N] [--sides NAME,…] [--loads NAME,…] [--baseline DIR] [--keep N] [--rate N] [--workers N] [--agents N] [--cluster] [--url URL,…] [--out DIR]; questions: ${names}`;
  const read = readArguments('bench', usage, {
    allowPositionals: true,
    options: {
      seconds: { type: 'string' },
      'best-of': { type: 'string' },
      'warm-up': { type: 'string' },
      kills: { type: 'string' },
      stored: { type: 'string' },
      backlogs: { type: 'string' },
      runs: { type: 'string' },
      servers: { type: 'string' },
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
      out: { type: 'string' },
    },
  });
  const unknown = read.positionals.filter((name) => !QUESTIONS.has(name));
  return unknown.length === 0 ? read : fail(`no such question: ${unknown.join(', ')}; there are ${names}`);
}

function readScale(): Scale {
  const seconds = wholeNumber('seconds', values.seconds, FULL_SCALE.seconds);
  const rounds = FULL_SCALE.herdSeconds / FULL_SCALE.seconds;
  const isFillOnly = values['fill-only'] === true;
  if (isFillOnly && values.prepared === undefined) fail('--fill-only requires --prepared DIR');
  const sides = selection('sides', values.sides, [...QUEUE_SIDES, ...DKRON_SIDES]);
  if (values.baseline === undefined && sides?.some((side) => side.startsWith('baseline')))
    fail('a baseline side requires --baseline DIR');
  return {
    ...FULL_SCALE,
    sides,
    loads: selection('loads', values.loads, [...QUEUE_LOADS, ...PRODUCTION_LOADS, ...DKRON_LOADS]),
    baselineDirectory: values.baseline === undefined ? null : resolve(values.baseline),
    keptResults: wholeNumber('keep', values.keep, FULL_SCALE.keptResults, 10_000_000),
    loadSeconds: values.seconds === undefined ? null : seconds,
    loadRate: values.rate === undefined ? null : wholeNumber('rate', values.rate, 0),
    workers: wholeNumber('workers', values.workers, FULL_SCALE.workers, 100_000),
    agents: wholeNumber('agents', values.agents, FULL_SCALE.agents, 5_000),
    seconds,
    warmUpSeconds: wholeNumber('warm-up', values['warm-up'], FULL_SCALE.warmUpSeconds),
    warmUpCalls: values['warm-up'] === undefined ? FULL_SCALE.warmUpCalls : Number.POSITIVE_INFINITY,
    bestOf: wholeNumber('best-of', values['best-of'], FULL_SCALE.bestOf),
    jobCounts: sizes('stored', values.stored) ?? FULL_SCALE.jobCounts,
    backlogs: sizes('backlogs', values.backlogs) ?? FULL_SCALE.backlogs,
    switchRuns: wholeNumber('runs', values.runs, FULL_SCALE.switchRuns, 10_000_000),
    switchServers: wholeNumber('servers', values.servers, FULL_SCALE.switchServers, 5),
    preparedDirectory: values.prepared === undefined ? null : resolve(values.prepared),
    isFillOnly,
    kills: wholeNumber('kills', values.kills, FULL_SCALE.kills),
    rounds: wholeNumber('rounds', values.rounds, FULL_SCALE.rounds),
    roundSeconds: values.seconds === undefined ? FULL_SCALE.roundSeconds : seconds,
    herdSeconds: Math.max(2 * FULL_SCALE.herdEverySeconds, seconds * rounds),
  };
}

function wholeNumber(name: string, text: string | undefined, standard: number, max = 9_999): number {
  if (text === undefined) return standard;
  const isValid = /^[1-9][0-9]*$/.test(text) && Number(text) <= max;
  return isValid ? Number(text) : fail(`--${name} ${text}: a whole number from 1 to ${max}`);
}

function selection(name: string, list: string | undefined, known: readonly string[]): readonly string[] | null {
  const allowed = [...new Set(known)].join(', ');
  return (
    list?.split(',').map((key) => (known.includes(key) ? key : fail(`--${name} ${key}: one of ${allowed}`))) ?? null
  );
}

function sizes(name: string, list: string | undefined): readonly number[] | undefined {
  return list
    ?.split(',')
    .map((text) =>
      /^[1-9][0-9]{0,6}$/.test(text) ? Number(text) : fail(`--${name} ${text}: numbers such as 10000,150000`),
    );
}

function fail(message: string): never {
  process.stderr.write(`bench: ${message}\n`);
  process.exit(2);
}
