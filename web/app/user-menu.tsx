/** The user menu: name, permissions and sign-out. */
import type { Role } from '../../src/jobs/role.ts';
import { usePermissions } from '../api/permissions.ts';
import { storedToken, storeToken } from '../api/token-store.ts';
import { DropdownMenu } from '../components/dropdown-menu.tsx';
import { pairsOf } from '../format/text.ts';
import { formatTimeWithZone } from '../format/time.ts';

const ROLE_DESCRIPTIONS: Readonly<Record<Role, string>> = {
  viewer: 'has read-only access',
  runner: 'can run and stop jobs, but not edit them',
  operator: 'can run and edit jobs, and drain nodes',
  admin: 'has full access',
};

export function UserMenu() {
  const { caller } = usePermissions();
  const isSignedIn = storedToken() !== null;
  // There is no user to show if the node does not require authentication.
  if (caller === undefined || (!isSignedIn && caller.name === '')) return null;
  const { name, role, expires_at: until } = caller;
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
          {name === '' ? 'This token' : name} {ROLE_DESCRIPTIONS[role]}.
          {limits.length > 0 && ` Limited to ${limits.join(', ')}.`}
          {until !== null && ` Expires ${formatTimeWithZone(until, 'UTC')}.`}
        </p>
        {isSignedIn && (
          <button type="button" onClick={() => storeToken(null)}>
            Sign out
          </button>
        )}
      </DropdownMenu>
    </div>
  );
}
