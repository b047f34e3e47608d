/** `npm run study`: runs the missing measurements, and writes `bench/REPORT.md` and `bench/study/results/README.md`. */
import { readArguments } from '../../test/helpers/arguments.ts';
import { projectRoot } from '../../test/helpers/project-root.ts';
import { startCluster } from '../cluster.ts';
import { findDkron, startDkron } from '../dkron/dkron-cluster.ts';
import { whyLimitsUnavailable } from '../limits.ts';
import { versionOf } from '../machine.ts';
import { createProgress } from '../progress.ts';
import { containers } from './containers.ts';
import { costs } from './costs.ts';
import { design } from './design.ts';
import { measureWithin } from './measure-within.ts';
import { memory } from './memory.ts';
import type { Cell, Part, Study } from './part.ts';
import { pilot } from './pilot.ts';
import { reliability } from './reliability.ts';
import { writeReport } from './report.ts';
import { MACHINE, readResults, saveResult, sourceCommit } from './results.ts';
import { scaling } from './scaling.ts';
import { speed } from './speed.ts';
import { stages } from './stages.ts';
import { workload } from './workload.ts';

/** In the order of the report. */
const PARTS: readonly Part[] = [
  speed,
  reliability,
  workload,
  pilot,
  design,
  scaling,
  stages,
  memory,
  costs,
  containers,
];

const names = PARTS.map(({ name }) => name).join(', ');
const usage = `npm run study -- [PART…] [--repetitions N] [--report] [--again]; parts: ${names}. Runs the measurements that have no result for this source and machine, and writes bench/REPORT.md; --repetitions limits how often each is measured, --report only writes the report, --again repeats all measurements`;
const { values, positionals } = readArguments('study', usage, {
  allowPositionals: true,
  options: { repetitions: { type: 'string' }, report: { type: 'boolean' }, again: { type: 'boolean' } },
});
const selected = PARTS.filter(({ name }) => positionals.length === 0 || positionals.includes(name));
const unknown = positionals.filter((name) => !PARTS.some((part) => part.name === name));
if (unknown.length > 0) fail(`unknown part: ${unknown.join(', ')}; available: ${names}`, 2);
const repetitionsMax = Number(values.repetitions ?? Number.POSITIVE_INFINITY);
if (values.repetitions !== undefined && !/^[1-9][0-9]*$/.test(values.repetitions))
  fail(`--repetitions ${values.repetitions}: expected a positive integer`, 2);

const version = versionOf(projectRoot());
const commit = sourceCommit();
if (values.report !== true) await measureMissing();
await writeReport(PARTS);

async function measureMissing(): Promise<void> {
  const dkron = await findDkron();
  if (dkron === undefined) fail('dkron not found: put it on the PATH or set the environment variable DKRON', 2);
  const limitsError = whyLimitsUnavailable();
  if (limitsError !== undefined) fail(limitsError, 2);
  const progress = createProgress(process.stderr);
  const study: Study = {
    progress,
    start: (side, config) => (side === 'Carillon' ? startCluster(config) : startDkron(dkron, config)),
  };
  const missing: { readonly part: Part; readonly cell: Cell<unknown>; readonly group: number }[] = [];
  for (const part of selected) {
    const stored = await readResults(part.name);
    const isStored = ({ key }: Cell<unknown>) =>
      stored.some(
        (entry) =>
          entry.key === key && entry.commit === commit && entry.machine === MACHINE && entry.error === undefined,
      );
    for (const [index, cell] of part.cells.entries()) {
      const group = Math.floor((index * (part.repetitions ?? 1)) / part.cells.length);
      if (group < repetitionsMax && (values.again === true || !isStored(cell))) missing.push({ part, cell, group });
    }
  }
  // Interleave the parts, so that an interrupted study has results for every chapter.
  missing.sort((left, right) => left.group - right.group);
  let secondsLeft = missing.reduce((sum, { cell }) => sum + cell.seconds, 0);
  let failed = 0;
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    // Exit handlers kill the child processes. Completed results are already saved.
    process.once(signal, () => process.exit(130));
  }
  for (const [index, { part, cell }] of missing.entries()) {
    const left = `${index + 1} of ${missing.length}, ${Math.ceil(secondsLeft / 60)} min left`;
    progress.step(`${left}: ${part.name} ${cell.key}`);
    secondsLeft -= cell.seconds;
    const metadata = { key: cell.key, version, commit, date: new Date().toISOString(), machine: MACHINE };
    try {
      await saveResult(part.name, { ...metadata, result: await measureWithin(cell, study) });
    } catch (reason) {
      failed += 1;
      const error = reason instanceof Error ? reason.message : String(reason);
      progress.step(`${part.name} ${cell.key}: ${error}`);
      await saveResult(part.name, { ...metadata, error });
    }
  }
  progress.done();
  if (failed > 0) process.exitCode = 1;
}

function fail(message: string, code: number): never {
  process.stderr.write(`study: ${message}\n`);
  process.exit(code);
}
