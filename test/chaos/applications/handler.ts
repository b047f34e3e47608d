import type { WorkContext } from '../../../src/client/connect.ts';

/** The handler of the TypeScript worker and of function jobs. */
export function handlerFor(witness: string): (payload: unknown, context: WorkContext) => Promise<string> {
  return async (payload, context) => {
    const { job, run, attempt, fence, workflow, parents } = context;
    const report = { job, run, attempt, fence, payload, inputs: workflow?.inputs, parent: parents?.[0] };
    const response = await fetch(witness, { method: 'POST', body: JSON.stringify(report) });
    const result = await response.text();
    if (!response.ok) throw new Error('planned failure');
    return result;
  };
}
