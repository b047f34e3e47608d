import type { WorkflowStep } from './schemas.ts';

/** Sorts steps by their distance from the root, so that parents come first, and then by name. */
export function sortSteps<Step extends Pick<WorkflowStep, 'job' | 'after'>>(steps: readonly Step[]): readonly Step[] {
  const names = new Set(steps.map(({ job }) => job));
  const unsortedParents = new Map<Step, number>();
  const children = new Map<string, Step[]>(steps.map(({ job }) => [job, []]));
  for (const step of steps) {
    const parents = step.after.filter((parent) => names.has(parent));
    unsortedParents.set(step, parents.length);
    for (const parent of parents) children.get(parent)?.push(step);
  }
  const sorted = new Set<Step>();
  for (let level = steps.filter((step) => unsortedParents.get(step) === 0); level.length > 0;) {
    const next: Step[] = [];
    for (const step of level.sort((left, right) => (left.job < right.job ? -1 : 1))) {
      sorted.add(step);
      for (const child of children.get(step.job) ?? []) {
        const left = (unsortedParents.get(child) ?? 0) - 1;
        unsortedParents.set(child, left);
        if (left === 0) next.push(child);
      }
    }
    level = next;
  }
  // Steps record their parents at different times, so edits of the jobs can leave a cycle.
  return [...new Set([...sorted, ...steps])];
}

/** The most steps in one response. It is defined here because the client package cannot import `definitions.ts`. */
export const STEPS_MAX = 1_000;
