/** Looks up any kind of problem, of a job or of the cluster. */
import { sectionFile } from '../manual-sections.ts';
import { PROBLEM_KINDS } from './cluster-kinds.ts';
import type { ProblemDefinition } from './definition.ts';
import { JOB_PROBLEM_KINDS } from './job-kinds.ts';

export const PROBLEM_TABLE: ReadonlyMap<string, ProblemDefinition> = new Map(
  Object.entries({ ...JOB_PROBLEM_KINDS, ...PROBLEM_KINDS }),
);

/** An unknown kind, as from a newer server, gets a general definition. */
export function definitionOf(kind: string): ProblemDefinition {
  return (
    PROBLEM_TABLE.get(kind) ?? {
      title: kind,
      meaning: kind,
      remedy: '',
      command: 'job why JOB',
      section: 'troubleshooting',
      afterMs: 0,
    }
  );
}

interface CommandTarget {
  readonly kind: string;
  /** Omit it for a problem of several jobs. */
  readonly job?: string | undefined;
  readonly run?: string | null | undefined;
  readonly workflow?: string | undefined;
}

/** The whole command line to run next. If a placeholder has no value, returns a more general command. */
export function nextCommand({ kind, job, run, workflow }: CommandTarget): string {
  const values = new Map(Object.entries({ JOB: job, RUN: run, WORKFLOW: workflow }));
  const words = definitionOf(kind)
    .command.split(' ')
    .map((word) => (values.has(word) ? values.get(word) : word));
  if (words.every(Boolean)) return `carillon ${words.join(' ')}`;
  return job === undefined ? 'carillon run failures' : `carillon job why ${job}`;
}

/** The remedy, the next command and the manual's section, for the output of the command `shownBy`. */
export function adviceFor(
  { kind, advice }: { readonly kind: string; readonly advice?: string },
  shownBy: string,
): string {
  const { remedy, command, section } = definitionOf(kind);
  const next = command === shownBy ? '' : `${nextCommand({ kind })} and `;
  return `${advice || remedy} See ${next}${sectionFile(section)}`;
}

/** By the first word of a key from `placementCauseOf`. */
const REMEDIES: Readonly<Record<string, string>> = {
  'no-nodes': 'No agent is online, and no server has slots. Start the agents.',
  'no-executor': "No agent with the job's executor is online. Start the agents, or enable the executor on a node.",
  tags: "Check the job's tags: carillon job versions JOB lists recent edits. If they are right, start an agent with those tags.",
  'full-disks': 'Free disk space on the nodes.',
  drained: 'Run carillon node undrain NODE, or start another agent.',
  'no-slots': 'Add agents or slots, or cancel the runs that occupy the slots.',
  limit: 'Raise the limit, or reduce the work that uses it.',
};

/** Returns undefined if the general remedy for the kind of problem applies. */
export function remedyOfCause(kind: string, key = ''): string | undefined {
  const remedy = REMEDIES[key.split(' ')[0] ?? ''];
  return remedy && kind === 'missed' ? `${remedy} Then backfill the missed times.` : remedy;
}
