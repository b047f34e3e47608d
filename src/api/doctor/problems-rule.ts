/** Lists the current problems by kind. It only warns: the exit status says whether the cluster is set up well. */
import { adviceFor, PROBLEM_TABLE } from '../../jobs/problems/problems.ts';
import type { Facts } from './facts.ts';
import { about, type Result, unlessAny, warning } from './findings.ts';

export function checkProblems({ cluster, jobProblems = [] }: Facts): readonly Result[] {
  const all = [...(cluster.problems ?? []).map(({ kind, text }) => ({ kind, name: text })), ...jobProblems];
  const results = [...PROBLEM_TABLE].flatMap(([kind, { title }]) =>
    about(
      all.filter((problem) => problem.kind === kind),
      (names) => warning(`${title}: ${names}`, adviceFor({ kind }, 'doctor')),
    ),
  );
  return unlessAny(results, 'no job needs attention, and no cluster problem has been reported');
}
