/** The rule for work that several repairs compete for. */
import type { Finding } from './ledger.ts';

/** A request or scheduled time whose first run failed, once the cluster shows nothing of it as owed or in progress. */
export interface RepairedUnit {
  readonly name: string;
  readonly repairs: readonly { readonly request: string; readonly hasWarned: boolean }[];
  /** The runs that reached the end of the handler, and are recorded as successful. A lost run may be repeated. */
  readonly successes: readonly string[];
  /** The kinds of problems that its job still has. */
  readonly problems: readonly string[];
}

export function* checkRepairs(units: readonly RepairedUnit[]): Iterable<Finding> {
  for (const { name, repairs, successes, problems } of units) {
    const finding = (text: string): Finding => ({
      rule: 'repair',
      text: `${name} ${text}`,
      circumstances: [],
    });
    const warnings = repairs.filter(({ hasWarned }) => hasWarned).length;
    if (successes.length > 1 + warnings)
      yield finding(`succeeded in ${successes.join(', ')}, with ${warnings} warnings`);
    if (successes.length === 0) yield finding('never succeeded, but is not shown as owed');
    else if (problems.length > 0) yield finding(`is done, but its job needs attention: ${problems.join(', ')}`);
  }
}
