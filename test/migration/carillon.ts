/** Observes Carillon through its API, whichever library a scenario uses. */
import type { WholeRun } from '../../src/api/runs/schemas.ts';
import { isFinished } from '../../src/jobs/run.ts';
import type { DevNode } from '../helpers/dev-node.ts';
import type { Progress, System } from './side.ts';

/** A backoff counts from the commit of the failure, which is later than the end of the attempt. */
const COMMIT_MS_MAX = 5_000;

export function observeCarillon(node: DevNode): Pick<System, 'advance' | 'waiting'> {
  const read = async (path: string) => (await node.call('GET', `/v1/${path}?consistent=true`)).body;
  return {
    async advance(_side, id) {
      const { state, reason, next_try_at: nextTry, executions } = (await read(`runs/${id}`)) as unknown as WholeRun;
      if (isFinished(state)) return { state: (reason === 'expired' ? reason : state) as Progress['state'] };
      const endedMs = Math.max(...executions.map(({ finished_at: at }) => Date.parse(at)));
      const waitMs = nextTry ? Date.parse(nextTry) - endedMs : 0;
      if (waitMs < COMMIT_MS_MAX) return { state: 'active' };
      const { body } = await node.call('POST', `/v1/runs/${id}/now`);
      const isSkipped = body['promoted'] === 1;
      return { state: 'active', waitsMs: isSkipped ? [waitMs - (waitMs % COMMIT_MS_MAX)] : [] };
    },
    waiting: async ({ queue }) => (await read(`queues/${queue}`))['waiting'] as number,
  };
}
