/** Lists the current problems by kind. It only warns: the exit status says whether the cluster is set up well. */
import { adviceFor, PROBLEM_TABLE } from '../../jobs/problems/problems.ts';
import type { Facts } from './facts.ts';
import { about, type Result, unlessAny, warning } from './findings.ts';

interface ListedProblem {
  readonly kind: string;
  readonly name: string;
  readonly advice?: string;
}

/** With more kinds of advice, as for many lost agents, the problems share one line and the general remedy. */
const LINES_PER_KIND_MAX = 2;
const PAUSE_ADVICE =
  'Resume these jobs, pause them with --until and --replace, or disable them. See carillon job list --paused.';

export function checkProblems({ cluster, jobs, jobProblems = [] }: Facts): readonly Result[] {
  const ofCluster = (cluster.problems ?? []).map(({ kind, text, advice }) => ({ kind, name: text, advice }));
  const all: readonly ListedProblem[] = [...ofCluster, ...jobProblems];
  const results = [...PROBLEM_TABLE].flatMap(([kind, { title }]) => {
    const problems = all.filter((problem) => problem.kind === kind);
    const byAdvice = new Map<string, ListedProblem[]>(problems.map(({ advice = '' }) => [advice, []]));
    for (const problem of problems) byAdvice.get(problem.advice ?? '')?.push(problem);
    const lines = byAdvice.size <= LINES_PER_KIND_MAX ? byAdvice : new Map([['', problems]]);
    return [...lines].flatMap(([advice, listed]) =>
      about(listed, (names) => warning(`${title}: ${names}`, adviceFor({ kind, advice }, 'doctor'))),
    );
  });
  // Skipped times are no incident, so nothing else reminds of such a pause.
  const paused = about(
    jobs.filter(({ skipsIndefinitely }) => skipsIndefinitely),
    (names) => warning(`a pause without an end time skips the scheduled times of: ${names}`, PAUSE_ADVICE),
  );
  return unlessAny([...results, ...paused], 'no job needs attention, and no cluster problem has been reported');
}
