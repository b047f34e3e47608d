/** Takes apart the server's explanation of a wait, so that the UI can link to a limit instead of listing run IDs. */
import type { ListedRun } from '../../src/api/runs/schemas.ts';
import type { Blocker } from '../../src/jobs/runs/blockers.ts';
import { WAIT_DESCRIPTIONS } from '../../src/jobs/runs/describe-outcome.ts';

export interface AwaitedLimit {
  readonly name: string;
  /** Set if the rate limit is exhausted, rather than the units. */
  readonly rate: string | undefined;
  /** The first few runs that hold its units. */
  readonly holders: readonly { readonly run: string; readonly job: string }[];
  readonly otherHolders: number;
}

const LIMIT = /^for (?:units of the limit|the rate limit) ([^\s,]+)(?:, held by (.+)|, (.+))?$/;

/** Empty if the run waits for something else. */
export function awaitedLimits({ why = '' }: Pick<ListedRun, 'why'>): readonly AwaitedLimit[] {
  return why
    .replace(/^waits /, '')
    .split(/ and (?=for )/)
    .flatMap((part) => {
      const [, name, held = '', rate] = LIMIT.exec(part) ?? [];
      if (name === undefined) return [];
      const holders = [...held.matchAll(/run (\S+) of job (\S+)/g)].map(([, run = '', job = '']) => ({ run, job }));
      return { name, rate, holders, otherHolders: Number(/ and (\d+) more$/.exec(held)?.[1] ?? 0) };
    });
}

/** Phrases that follow "waiting". Between two attempts, the server gives only the code. */
export const BLOCKER_TEXTS: Readonly<Record<Blocker, string>> = {
  ...WAIT_DESCRIPTIONS,
  time: 'until it is due',
  concurrency_key: 'for its turn among the runs with its concurrency key',
  backoff: 'for its retry delay to end',
  parents: 'for its parent jobs to finish',
  rate: 'for a rate limit',
  node: 'for a matching node',
  executor: 'for a worker or node that can run it',
  slot: 'for a free slot',
  purged: 'to be cancelled, because its queue is being purged',
};
