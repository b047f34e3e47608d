/** The part of a refused run's error that a summary needs. */
export interface RunProblem {
  readonly code?: string;
  readonly detail?: string;
}

/** A summary must fit in a response header. */
const DETAIL_LENGTH_MAX = 200;

/** Summarises the refusals of a batch of `total` runs, with a count and an example for each error code. */
export function describeRefusals(problems: readonly RunProblem[], total: number): string {
  const groups = new Map<string, { count: number; readonly detail: string }>();
  for (const { code = 'refused', detail = '' } of problems) {
    const group = groups.get(code) ?? { count: 0, detail: detail.slice(0, DETAIL_LENGTH_MAX).replaceAll('\n', ' ') };
    group.count += 1;
    groups.set(code, group);
  }
  const reasons = [...groups].map(([code, { count, detail }]) => `${count} ${code} (${detail})`);
  return `${problems.length} of ${total} runs ${problems.length === 1 ? 'was' : 'were'} refused: ${reasons.join(', ')}`;
}
