/** The user menu: name, permissions and sign-out. */
import type { Role } from '../../src/jobs/role.ts';
import { useRights } from '../rights.ts';
import { keepToken, tokenHere } from '../sign-in.ts';
import { clockAndZone } from '../time.ts';
import { pairsOf } from '../words.ts';
import { More } from './more.tsx';

const MAY: Readonly<Record<Role, string>> = {
  viewer: 'has read-only access',
  runner: 'can run and stop jobs, but not edit them',
  operator: 'can run and edit jobs, and drain nodes',
  admin: 'has full access',
};

export function Who() {
  const { caller } = useRights();
  const isSignedIn = tokenHere() !== null;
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
      <More
        label={
          <>
            {name === '' ? role : name}
            {name !== '' && <span>, {role}</span>}
          </>
        }
      >
        <p>
          {name === '' ? 'This token' : name} {MAY[role]}.{limits.length > 0 && ` Limited to ${limits.join(', ')}.`}
          {until !== null && ` Expires ${clockAndZone(until, 'UTC')}.`}
        </p>
        {isSignedIn && (
          <button type="button" onClick={() => keepToken(null)}>
            Sign out
          </button>
        )}
      </More>
    </div>
  );
}
