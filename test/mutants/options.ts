/** The command line of the mutation runner. */
import { availableParallelism } from 'node:os';
import { exitWithUsageError, readArguments } from '../helpers/arguments.ts';
import type { Mode } from './mode.ts';

export type Options = ReturnType<typeof readOptions>;

const COMMON = '[--list] [--jobs N]';
/** Each mode accepts the options in its usage. */
const USAGES: Record<Mode, string> = {
  random: '[FILES | --changed] [--since COMMIT] [--conditions] [--count 20] [--seed 1] [--tests 60]',
  simulator: '--simulator [--only WORDS] [--from 1] [--seeds N] [--events 20000]',
  planted: '--planted [NAMES]',
  chaos: '--chaos [NAMES]',
};
const USAGE = `npm run test:mutants -- ${COMMON} { ${Object.values(USAGES).join(' | ')} }`;
const FLAG = { type: 'boolean' } as const;
const TEXT = { type: 'string' } as const;
const FLAGS = { simulator: FLAG, planted: FLAG, chaos: FLAG, list: FLAG, changed: FLAG, conditions: FLAG };
const NUMBERS = { jobs: TEXT, count: TEXT, seed: TEXT, tests: TEXT, from: TEXT, seeds: TEXT, events: TEXT };

export function readOptions() {
  const options = { ...FLAGS, ...NUMBERS, since: TEXT, only: TEXT };
  const { values, positionals } = readArguments('test:mutants', USAGE, { options, allowPositionals: true });
  const mode: Mode = (['simulator', 'planted', 'chaos'] as const).find((name) => values[name]) ?? 'random';
  const allowed = `${COMMON} ${USAGES[mode]}`.split(/[^\w-]/);
  for (const name of Object.keys(values))
    if (!allowed.includes(`--${name}`)) fail(`--${name} does not apply to the ${mode} mode`);
  const integer = (name: keyof typeof NUMBERS): number | undefined => {
    const text = values[name];
    if (text === undefined) return undefined;
    return /^[1-9]\d{0,14}$/.test(text) ? Number(text) : fail(`--${name} is '${text}'; expected a positive integer`);
  };
  return {
    ...values,
    mode,
    names: positionals,
    jobs: integer('jobs') ?? (mode === 'random' ? Math.min(2, availableParallelism()) : 1),
    count: integer('count') ?? 20,
    seed: integer('seed') ?? 1,
    // The same limit as in `npm run check`, which would miss a bug that only more distant tests detect.
    tests: integer('tests') ?? 60,
    from: integer('from') ?? 1,
    /** Overrides each bug's seed budget. */
    seeds: integer('seeds'),
    /** The number of events with faults per seed. */
    events: integer('events') ?? 20_000,
  };
}

export function fail(message: string): never {
  return exitWithUsageError('test:mutants', USAGE, message);
}
