/** The command-line options of a chaos run. */
import { parseArgs } from 'node:util';
import { FAULT_KINDS, type FaultKind } from './faults/plan.ts';

export interface ChaosOptions {
  readonly seed: number;
  /** The duration of the load and faults, excluding cluster startup and the final checks. */
  readonly minutes: number;
  readonly servers: number;
  readonly natsServers: number;
  /** Null selects all faults that this machine supports. */
  readonly faults: readonly FaultKind[] | null;
  /** The commit or built checkout whose server, CLI and libraries are tested; null for this checkout. */
  readonly build: string | null;
  /** The commit or built checkout from which some seeds upgrade, or `none`. Null: the latest release, unless `build` is set. */
  readonly upgradeFrom: string | null;
  /** Every seed upgrades with the feature level held, and rolls back. */
  readonly rollsBack: boolean;
  /** Runs consecutive seeds for this long; null for one seed. */
  readonly seriesMinutes: number | null;
  /** Print the report as JSON. */
  readonly isJson: boolean;
  /** Keep logs and data even if the run passes. */
  readonly keepsFiles: boolean;
}

/** The checks read every result at the end, and results are kept for an hour. */
const MINUTES_MAX = 30;

export const USAGE =
  'npm run chaos -- [--seed N] [--minutes 1] [--series MINUTES] [--build COMMIT|PATH] [--upgrade-from COMMIT|PATH|none] [--roll-back] [--servers 3|5] [--nats 1|3] [--faults KIND,KIND] [--json] [--keep]';

/** Throws a readable error for invalid arguments. */
export function readOptions(args: readonly string[], drawSeed: () => number): ChaosOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      seed: { type: 'string' },
      minutes: { type: 'string', default: '1' },
      servers: { type: 'string', default: '3' },
      nats: { type: 'string', default: '1' },
      faults: { type: 'string' },
      build: { type: 'string' },
      'upgrade-from': { type: 'string' },
      'roll-back': { type: 'boolean', default: false },
      series: { type: 'string' },
      json: { type: 'boolean', default: false },
      keep: { type: 'boolean', default: false },
    },
  });
  const hasRelease = (values['upgrade-from'] ?? (values.build === undefined ? '' : 'none')) !== 'none';
  if (values['roll-back'] && !hasRelease) throw new Error('--roll-back requires a build in --upgrade-from');
  return {
    rollsBack: values['roll-back'],
    seed:
      values.seed === undefined
        ? drawSeed()
        : number('seed', values.seed, (seed) => Number.isInteger(seed) && seed >= 0),
    minutes: number('minutes', values.minutes, (minutes) => minutes > 0 && minutes <= MINUTES_MAX),
    servers: number('servers', values.servers, (servers) => servers === 3 || servers === 5),
    natsServers: number('nats', values.nats, (servers) => servers === 1 || servers === 3),
    faults: values.faults === undefined ? null : values.faults.split(',').map(readKind),
    build: values.build ?? null,
    upgradeFrom: values['upgrade-from'] ?? null,
    seriesMinutes: values.series === undefined ? null : number('series', values.series, (minutes) => minutes > 0),
    isJson: values.json,
    keepsFiles: values.keep,
  };
}

function number(name: string, text: string, isAllowed: (value: number) => boolean): number {
  const value = Number(text);
  if (text !== '' && isAllowed(value)) return value;
  throw new Error(`--${name} cannot be '${text}'`);
}

function readKind(text: string): FaultKind {
  const kind = FAULT_KINDS.find((known) => known === text);
  if (kind === undefined) throw new Error(`there is no fault '${text}'; there are ${FAULT_KINDS.join(', ')}`);
  return kind;
}
