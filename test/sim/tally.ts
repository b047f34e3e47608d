/** Aggregates seed results: failures and totals on stdout, progress on stderr. */
import { spawnSync } from 'node:child_process';
import { addCounts, NO_WORKFLOW_COUNTS } from './checks/workflow-records.ts';
import { type ReplayOptions, replayCommand } from './replay.ts';
import { BURST_PATHS, type BurstCounts } from './runtime/burst-paths.ts';
import type { SimulationReport } from './simulate.ts';

export class Tally {
  failures = 0;
  readonly #seeds: number;
  readonly #options: ReplayOptions;
  readonly #startedMs = performance.now();
  #completedSeeds = 0;
  #events = 0;
  readonly #sums = { hints: 0, lostHints: 0, wrongHints: 0, transfers: 0, transferred: 0, stops: 0, drained: 0 };
  readonly #workflows = { ...NO_WORKFLOW_COUNTS };
  readonly #bursts: BurstCounts = {};
  readonly #kept = { jobs: 0, schedules: 0, positions: 0 };

  constructor(seeds: number, options: ReplayOptions) {
    this.#seeds = seeds;
    this.#options = options;
  }

  add(report: SimulationReport): void {
    const { hints, operator } = report;
    this.#completedSeeds += 1;
    this.#events += report.events;
    const sums = this.#sums;
    sums.hints += hints.heard;
    sums.lostHints += hints.lost;
    sums.wrongHints += hints.wrong;
    sums.transfers += operator.transfers;
    sums.transferred += operator.transferred;
    sums.stops += operator.stops;
    sums.drained += operator.drained;
    this.#kept.jobs += report.migration.jobs;
    this.#kept.schedules += report.migration.schedules;
    this.#kept.positions += report.keptPositions;
    addCounts(this.#workflows, report.workflows);
    for (const path of BURST_PATHS) this.#bursts[path] = (this.#bursts[path] ?? 0) + (report.bursts[path] ?? 0);
    if (report.failure !== null) this.#printFailure(report.seed, report.failure);
    this.#printProgress(report);
  }

  end(from: number): void {
    const sums = this.#sums;
    const totalSuffix = this.#completedSeeds < this.#seeds ? ` of ${this.#seeds}` : '';
    process.stderr.write('\n');
    console.log(
      `${this.#completedSeeds}${totalSuffix} seeds from ${from}, ${this.#events} events, ${this.failures} failed, ${this.#rate()}`,
    );
    console.log(
      `${sums.hints} hints reached raft, ${sums.lostHints} were lost, ${sums.wrongHints} were wrong; ` +
        `${sums.transferred} of ${sums.transfers} transfers succeeded; ` +
        `${sums.drained} of ${sums.stops} stops were drained`,
    );
    console.log(
      Object.entries(this.#workflows)
        .map(([name, count]) => `${count} ${name}`)
        .join(', '),
    );
    console.log(`bursts: ${BURST_PATHS.map((path) => `${this.#bursts[path] ?? 0} ${path}`).join(', ')}`);
    const { jobs, schedules, positions } = this.#kept;
    console.log(`${jobs} jobs and ${schedules} queue schedules were migrated; ${positions} stream positions were kept`);
  }

  #printFailure(seed: number, { message, lastLines }: NonNullable<SimulationReport['failure']>): void {
    this.failures += 1;
    const replay = replayCommand(seed, this.#options);
    console.log(
      `\nseed ${seed} fails: ${message}\n\n${lastLines}\nseed ${seed}, commit ${commit()}\nreplay: ${replay}\n`,
    );
  }

  #printProgress({ seed, virtualMs, entries, starts, elections, digest }: SimulationReport): void {
    const run = `${(virtualMs / 1000).toFixed(0)} s, ${entries} entries, ${starts} starts, ${elections} elections`;
    const line = `seed ${seed}: ${run}, trace ${digest}; ${this.#completedSeeds}/${this.#seeds}, ${this.#rate()}`;
    process.stderr.write(process.stderr.isTTY ? `\r\x1b[K${line}` : `${line}\n`);
  }

  #rate(): string {
    const seconds = (performance.now() - this.#startedMs) / 1000;
    return `${(this.#completedSeeds / seconds).toFixed(2)} seeds/s, ${Math.round(this.#events / seconds)} events/s`;
  }
}

/** The current commit, with a `+` if the working tree is dirty. */
function commit(): string {
  const git = (...args: string[]): string => spawnSync('git', args, { encoding: 'utf8' }).stdout ?? '';
  const name = git('rev-parse', '--short', 'HEAD').trim();
  if (name === '') return 'unknown';
  return git('status', '--porcelain', '--untracked-files=no').trim() === '' ? name : `${name}+`;
}
