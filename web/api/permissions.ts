/** The signed-in user's permissions. The UI uses them only to hide actions; the server enforces them. */

import type { ReactNode } from 'react';
import type { Whoami } from '../../src/api/access/schemas.ts';
import { isAtLeast } from '../../src/jobs/role.ts';
import { PROBE_PATH, useApi } from './queries.ts';
import { REQUIRED_ROLES, type UiOperation } from './required-roles.ts';

export interface Permissions {
  /** Undefined while loading. */
  readonly caller: Whoami | undefined;
  readonly may: (act: UiOperation) => boolean;
  readonly isLimited: boolean;
}

export function usePermissions(): Permissions {
  const caller = useApi<Whoami>(PROBE_PATH).data?.body;
  return {
    caller,
    may: (act) => caller !== undefined && isAtLeast(caller.role, REQUIRED_ROLES[act]),
    isLimited: (caller?.jobs ?? caller?.labels ?? caller?.nodes) !== undefined,
  };
}

/** Renders its children only if the user is permitted to perform the operation. */
export function Allowed({ to, children }: { readonly to: UiOperation; readonly children: ReactNode }) {
  return usePermissions().may(to) ? children : null;
}
