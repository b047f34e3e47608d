/** The user menu: name, permissions and sign-out. */
import type { Role } from '../../src/jobs/role.ts';
import { useRights } from '../rights.ts';
import { keepToken, tokenHere } from '../sign-in.ts';
import { clockAndZone } from '../time.ts';
import { pairsOf } from '../words.ts';
import { More } from './more.tsx';

const MAY: Readonly<Record<Role, string>> = {
  viewer: 'sees everything and changes nothing',
  runner: 'runs and stops jobs as they are',
  operator: 'runs and changes jobs, and drains nodes',
  admin: 'may do everything',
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
          {name === '' ? 'This token' : name} {MAY[role]}.{limits.length > 0 && ` Only ${limits.join(', ')}.`}
          {until !== null && ` Until ${clockAndZone(until, 'UTC')}.`}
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
