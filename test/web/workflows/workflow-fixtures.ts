/** Job definitions and workflow runs as the API returns them. */

import type { WorkflowRun, WorkflowStep } from '../../../src/api/workflows/schemas.ts';
import { documentTriggers } from '../../../src/jobs/dependencies.ts';
import { NO_STEPS } from '../../../src/jobs/workflows/workflow.ts';
import type { Definitions } from '../../../web/workflows/workflow-graph.ts';

/** Builds job definitions from a map of job names to parents. Jobs listed in `scheduled` also get a schedule. */
export function definitionsOf(after: Record<string, string[]>, scheduled: string[] = []): Definitions {
  const entries = Object.entries(after).map(([name, list]) => {
    const schedule = scheduled.includes(name) ? '@daily' : '';
    return [name, documentTriggers({ schedule, ...(list.length > 0 ? { after: list } : {}) })] as const;
  });
  return new Map(
    entries.map(([name, startsBy]) => {
      const children = entries.filter(([, { parents }]) => parents.includes(name)).map(([child]) => child);
      return [name, { startsBy, children }];
    }),
  );
}

export function step(job: string, state: WorkflowStep['state'], fields: Partial<WorkflowStep> = {}): WorkflowStep {
  const nullFields = { reason: null, why: null, run: null, finished_at: null, duration_ms: null, waiting_for: null };
  return { job, state, after: [], since: timeOf(1), ...nullFields, expires_at: null, continued_in: null, ...fields };
}

export function timeOf(day: number): string {
  return new Date(Date.UTC(2026, 11, day, 2)).toISOString();
}

/** Builds a workflow run. The first step belongs to the root job. */
export function workflow(day: number, steps: WorkflowStep[], fields: Partial<WorkflowRun> = {}): WorkflowRun {
  const job = steps[0]?.job ?? '';
  return {
    ...{ id: `${job}-${day}`, job, state: 'succeeded', inputs: {}, backfill: false, counts: NO_STEPS, retries: 0 },
    ...{ logical_time: timeOf(day), logical_date: timeOf(day).slice(0, 10), created_at: timeOf(day) },
    ...{ finished_at: null, duration_ms: null, continued_in: [], steps, ...fields },
  };
}
