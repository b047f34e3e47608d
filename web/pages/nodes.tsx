/** The nodes page: status, load and draining. */
import { Link } from 'wouter';
import type { Member } from '../../src/api/cluster/schemas.ts';
import { extraExecutors } from '../../src/jobs/placement/node-executors.ts';
import { encodeSegment, query } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { FAST_POLL_MS, useApi, useWrites } from '../api/queries.ts';
import { ErrorMessage, PageHeader } from '../components/card.tsx';
import { StatusLabel } from '../components/status-icon.tsx';
import { showToast } from '../components/toast.ts';
import type { Status } from '../format/status.ts';
import { count } from '../format/text.ts';
import { roleOf, useHasLeader } from '../monitoring/health.ts';

/** Built-in tags, which are shown separately. */
const BUILT_IN_TAGS = new Set(['server', 'version']);

export function NodesPage() {
  const found = useApi<readonly Member[]>('/v1/members', FAST_POLL_MS);
  // List unreachable nodes first, then stalled workers.
  const members = (found.data?.body ?? []).toSorted(
    (one, other) =>
      Number(isUnreachable(other)) - Number(isUnreachable(one)) ||
      Number(other.stalled ?? 0) - Number(one.stalled ?? 0),
  );
  const hasLeader = useHasLeader();
  const writes = useWrites();
  const { caller, may, isLimited } = usePermissions();
  // A scoped token may drain only the nodes dedicated to its jobs.
  const own = isLimited ? caller?.nodes : {};
  const mayDrain = ({ Tags: tags }: Member) =>
    may('node-drain') && own !== undefined && Object.entries(own).every(([tag, value]) => tags[tag] === value);
  const drain = ({ Name: name, is_drained: isDrained }: Member) => {
    const message = isDrained
      ? `${name} is accepting runs again.`
      : `${name} is drained. It accepts no new runs, and running attempts continue.`;
    writes.mutate([{ method: 'POST', path: `/v1/nodes/${encodeSegment(name)}/${isDrained ? 'undrain' : 'drain'}` }], {
      onSuccess: () => showToast(message),
    });
  };
  return (
    <>
      <PageHeader title={hasLeader ? headlineOf(members) : 'Node status unknown'} tab="Nodes">
        <p>{hasLeader ? describe(members) : 'The cluster has no leader. This is the last known status.'}</p>
        <ErrorMessage error={writes.error ?? found.error} />
      </PageHeader>
      <section className="card">
        <table className="nodes">
          <thead>
            <tr>
              <th>Node</th>
              <th>Load</th>
              <th className="wide">Tags</th>
              <th>Version</th>
              <th />
            </tr>
          </thead>
          <tbody>
            {members.map((member) => (
              <tr key={member.id}>
                <td className="key">
                  <Link href={`/runs${query({ node: member.Name })}`}>{member.Name}</Link>
                  <small>
                    <StatusLabel kind={hasLeader ? stateOf(member) : 'next'}>{statusLabel(member)}</StatusLabel>
                  </small>
                </td>
                <td className="load">
                  <Load member={member} />
                </td>
                <td className="tags">
                  <span className="pills">
                    {Object.entries(member.Tags)
                      .filter(([name]) => !BUILT_IN_TAGS.has(name))
                      .map(([name, value]) => (
                        <span key={name}>
                          {name}={value}
                        </span>
                      ))}
                  </span>
                  {member.slots > 0 && <Executors member={member} />}
                </td>
                <td className="soft version">{member.version}</td>
                <td className="num">
                  {mayDrain(member) && member.slots > 0 && member.statusText === 'alive' && (
                    <button
                      type="button"
                      className="small"
                      disabled={writes.isDisabled}
                      aria-label={`${member.is_drained ? 'Undrain' : 'Drain'} ${member.Name}`}
                      onClick={() => drain(member)}
                    >
                      {member.is_drained ? 'Undrain' : 'Drain'}
                    </button>
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </section>
    </>
  );
}

/** Lists only executors that not every node has. */
function Executors({ member: { executors } }: { readonly member: Member }) {
  const more = extraExecutors(executors);
  return more.length === 0 ? null : <small className="soft">additional executors: {more.join(', ')}</small>;
}

function Load({ member: { slots, slots_used: used } }: { readonly member: Member }) {
  if (slots === 0) return <span className="soft">no slots</span>;
  return (
    <>
      <meter min={0} max={slots} value={used} aria-label="Slots in use" />
      <span className="soft">
        {used} of {slots}
      </span>
    </>
  );
}

function isUnreachable({ statusText }: Member): boolean {
  return statusText === 'failed';
}

function stateOf({ statusText, is_drained: isDrained, stalled, disk_full: isDiskFull }: Member): Status {
  if (statusText === 'failed') return 'bad';
  if (stalled || isDiskFull) return 'late';
  return statusText === 'left' || isDrained ? 'skip' : 'ok';
}

function statusLabel(member: Member): string {
  const { statusText, is_drained: isDrained, drained_by: by, is_leader: isLeader } = member;
  const what = isLeader ? 'leader' : roleOf(member);
  if (statusText === 'failed') return `${what}, unreachable`;
  if (statusText === 'left') return `${what}, stopped`;
  if (member.disk_full) return `${what}, disk full${isDrained ? ', drained' : ''}`;
  if (member.stalled) return `${what}, stalled`;
  return isDrained ? `${what}, drained${by === undefined ? '' : ` by ${by}`}` : what;
}

function headlineOf(members: readonly Member[]): string {
  if (members.length === 0) return 'Nodes';
  const unreachable = members.filter(isUnreachable);
  const stalled = members.filter((member) => member.stalled).length;
  if (unreachable.length === 0) return stalled === 0 ? 'All nodes online' : count(stalled, 'stalled worker');
  return unreachable.length === 1
    ? `${unreachable[0]?.Name} is unreachable`
    : `${unreachable.length} nodes are unreachable`;
}

function describe(members: readonly Member[]): string {
  const alive = members.filter(({ statusText }) => statusText === 'alive');
  const slots = alive.reduce((sum, member) => sum + member.slots, 0);
  const used = alive.reduce((sum, member) => sum + member.slots_used, 0);
  const versions = new Set(alive.filter((member) => roleOf(member) !== 'worker').map(({ version }) => version));
  const mixed = versions.size > 1 ? ` ${versions.size} different versions are running. Upgrade the older nodes.` : '';
  return members.length === 0 ? '' : `${count(alive.length, 'node')}, ${used} of ${slots} slots in use.${mixed}`;
}
