/** The report of a chaos run, as text or JSON. The text ends with the replay command. */

import type { FaultRecord } from './faults/faults.ts';
import type { FaultKind } from './faults/plan.ts';
import type { ChaosOptions } from './options.ts';

export interface ChaosReport {
  readonly options: ChaosOptions;
  readonly commit: string;
  readonly loadMs: number;
  readonly faults: readonly FaultRecord[];
  /** The faults that this machine does not support, with reasons. */
  readonly leftOut: Readonly<Partial<Record<FaultKind, string>>>;
  /** What the seed has exercised, by group and name. */
  readonly coverage: Readonly<Record<string, Readonly<Record<string, number>>>>;
  /** The rules that had something to check. Any other rule causes a `coverage` violation. */
  readonly exercisedRules: readonly string[];
  /** The number of findings that each known fault explains. */
  readonly expectedFailures: Readonly<Record<string, number>>;
  /** Each starts with its rule and a colon. */
  readonly violations: readonly string[];
}

/** For each rule. The JSON report includes all violations. */
const VIOLATIONS_SHOWN_MAX = 5;

export function writeReport(report: ChaosReport): string {
  const { options, coverage, expectedFailures, violations } = report;
  const lines = [
    `chaos: seed ${options.seed}, commit ${report.commit}`,
    `${options.servers} servers, 2 agents, ${options.natsServers} nats-server, ${seconds(report.loadMs)} s of load`,
    '',
    `${report.faults.length} faults, seconds since the load began:`,
    ...report.faults.map(describeFault),
    ...Object.entries(report.leftOut).map(([kind, reason]) => `  skipped    ${kind}: ${reason}`),
    '',
    ...Object.entries(coverage).map(([group, counts]) => `${group.padEnd(10)} ${describeCounts(counts)}`),
    `exercised  ${report.exercisedRules.join(' ')}`,
    '',
    ...Object.entries(expectedFailures).map(([behaviour, count]) => `expected   ${count}× ${behaviour}`),
    ...[...byRule(violations).values()]
      .flatMap((texts) => texts.slice(0, VIOLATIONS_SHOWN_MAX))
      .map((text) => `VIOLATION  ${text}`),
    violations.length === 0 ? 'no violation' : `${violations.length} violations`,
    `again: ${replayCommand(options)}`,
  ];
  return lines.join('\n');
}

/** One line for a series of seeds. */
export function summarize({ coverage, expectedFailures, violations }: ChaosReport): string {
  const { faults = 0, attempts = 0, restores = 0, upgrades = 0 } = coverage['checked'] ?? {};
  const expected = Object.values(expectedFailures).reduce((sum, count) => sum + count, 0);
  const counts = describeCounts({ faults, ...coverage['items'], attempts, restores, upgrades, expected });
  const rules = [...byRule(violations)].map(([rule, texts]) => `${rule}×${texts.length}`);
  return `${violations.length === 0 ? 'passed' : `FAILED ${rules.join(' ')}`}; ${counts}`;
}

export function replayCommand(options: ChaosOptions): string {
  return `npm run chaos -- ${replayArguments(options).join(' ')}`;
}

export function replayArguments({
  seed,
  minutes,
  servers,
  natsServers,
  faults,
  build,
  upgradeFrom,
  rollsBack,
}: ChaosOptions): string[] {
  const flags = { seed, minutes, servers, nats: natsServers, faults, build, 'upgrade-from': upgradeFrom };
  const args = Object.entries(flags).flatMap(([name, value]) => (value === null ? [] : [`--${name}`, String(value)]));
  return rollsBack ? [...args, '--roll-back'] : args;
}

function byRule(violations: readonly string[]): ReadonlyMap<string, readonly string[]> {
  return Map.groupBy(violations, (text) => text.slice(0, text.indexOf(':')));
}

function describeFault({ kind, target, fromMs, toMs, outcome }: FaultRecord): string {
  const span = `${seconds(fromMs)}–${seconds(toMs)}`;
  return `  ${span.padEnd(14)} ${kind.padEnd(15)} ${(target ?? '-').padEnd(12)} ${outcome}`;
}

function describeCounts(counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .map(([name, count]) => `${name}×${count}`)
    .join(' ');
}

function seconds(ms: number): string {
  return (ms / 1_000).toFixed(1);
}
