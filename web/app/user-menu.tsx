/** The user menu: name, permissions, other groups and sign-out. */
import type { ReactNode } from 'react';
import type { SignInMethods } from '../../src/api/sign-in/schemas.ts';
import type { Role } from '../../src/jobs/role.ts';
import { usePermissions } from '../api/permissions.ts';
import { useApi } from '../api/queries.ts';
import { signOut, startSignIn } from '../api/sign-in.ts';
import { storedToken } from '../api/token-store.ts';
import { DropdownMenu } from '../components/dropdown-menu.tsx';
import { showServerToast, showToast } from '../components/toast.ts';
import { pairsOf } from '../format/text.ts';
import { formatTimeWithZone } from '../format/time.ts';

const ROLE_DESCRIPTIONS: Readonly<Record<Role, string>> = {
  metrics: 'can only read metrics',
  viewer: 'has read-only access',
  runner: 'can start and cancel runs, but not edit jobs',
  operator: 'can run and edit jobs, and drain nodes',
  admin: 'has full access',
};

const GROUPS_MAX = 10;
const NOT_ENDED = 'Signed out of this browser only: the cluster could not end your sessions.';

export function UserMenu(): ReactNode {
  const { caller } = usePermissions();
  const isSignedIn = storedToken() !== null;
  const isSession = caller?.sign_in === 'oidc';
  const oidc = useApi<SignInMethods>(isSession ? '/v1/sign-in' : null, false).data?.body.oidc;
  // There is no user to show if the node does not require authentication.
  if (caller === undefined || (!isSignedIn && caller.name === '')) return null;
  const { name, role, group, groups = [], expires_at: until } = caller;
  const otherGroups = isSession ? groups.filter((one) => one !== group).slice(0, GROUPS_MAX) : [];
  const limits = [
    ...(caller.jobs ?? []).map((pattern) => `jobs ${pattern}`),
    ...pairsOf(caller.labels ?? {}),
    ...pairsOf(caller.nodes ?? {}).map((tag) => `nodes ${tag}`),
  ];
  return (
    <div className="who">
      <DropdownMenu
        label={
          <>
            {name === '' ? role : name}
            {name !== '' && <span>, {role}</span>}
          </>
        }
      >
        <p>
          {name === '' ? 'This token' : name} {ROLE_DESCRIPTIONS[role]}
          {group !== undefined && `, as a member of ${group}`}.
          {limits.length > 0 && ` Limited to ${limits.join(', ')}.`}
          {until !== null && ` Expires ${formatTimeWithZone(until, 'UTC')}.`}
        </p>
        {oidc &&
          otherGroups.map((other) => (
            <button
              key={other}
              type="button"
              onClick={() => void startSignIn(oidc, other).catch((error: Error) => showServerToast(error.message))}
            >
              Switch to {other}
            </button>
          ))}
        {isSignedIn && (
          <button
            type="button"
            onClick={() => void signOut(isSession).then((isEnded) => isEnded || showToast(NOT_ENDED))}
          >
            Sign out
          </button>
        )}
      </DropdownMenu>
    </div>
  );
}
