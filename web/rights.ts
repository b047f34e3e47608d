/** The signed-in user's permissions. The UI uses them only to hide actions; the server enforces them. */
import type { Whoami } from '../src/api/rows/access-answers.ts';
import { isAtLeast } from '../src/jobs/role.ts';
import { ACTS, type Act } from './acts.ts';
import { SMALLEST, useApi } from './data.ts';

export interface Rights {
  /** Undefined while loading. */
  readonly caller: Whoami | undefined;
  readonly may: (act: Act) => boolean;
  /** Whether the token is scoped to a subset of jobs. */
  readonly isLimited: boolean;
}

export function useRights(): Rights {
  const caller = useApi<Whoami>(SMALLEST).data?.body;
  return {
    caller,
    may: (act) => caller !== undefined && isAtLeast(caller.role, ACTS[act]),
    isLimited: (caller?.jobs ?? caller?.labels ?? caller?.nodes) !== undefined,
  };
}
