/** The cluster page: leader, replication progress, servers waiting to join, and this server's metrics. */

import { useQuery } from '@tanstack/react-query';
import { Link } from 'wouter';
import type { Cluster, Links } from '../../src/api/cluster/schemas.ts';
import type { Messages, WaitingMessage } from '../../src/api/notifications/schemas.ts';
import { bytesText } from '../../src/base/text/disk-text.ts';
import { DAY_MS } from '../../src/base/time-units.ts';
import type { Server } from '../api/api-types.ts';
import { encodeSegment, fetchResponse, selection } from '../api/client.ts';
import { Allowed, usePermissions } from '../api/permissions.ts';
import { FAST_POLL_MS, SLOW_POLL_MS, useApi, useWrites } from '../api/queries.ts';
import { Card, ErrorMessage, PageHeader } from '../components/card.tsx';
import { ServerText } from '../components/server-text.tsx';
import { StatusLabel } from '../components/status-icon.tsx';
import { showToast } from '../components/toast.ts';
import type { Status } from '../format/status.ts';
import { capitalize, count } from '../format/text.ts';
import { duration, fromNow, useNow } from '../format/time.ts';
import { BackupsCard } from '../monitoring/backups-card.tsx';
import { DiskCard } from '../monitoring/disk-card.tsx';
import { countUnreachable } from '../monitoring/health.ts';

/** A lag of up to this many entries is normal replication delay. */
const LAG_MAX = 100;

export function ClusterPage() {
  const found = useApi<Cluster>('/v1/cluster', FAST_POLL_MS);
  const cluster = found.data?.body;
  const hasLeader = cluster?.leader !== null;
  const orders = useWrites();
  const { may, isLimited } = usePermissions();
  const transferTo = (name: string) =>
    orders.mutate([{ method: 'POST', path: `/v1/cluster/transfer${selection({ to: name })}` }], {
      onSuccess: () => showToast(`${name} is now the leader.`),
    });
  const add = (name: string) =>
    orders.mutate([{ method: 'POST', path: `/v1/cluster/servers/${encodeSegment(name)}` }], {
      onSuccess: () => showToast(`${name} is joining and becomes a voter once it has caught up.`),
    });
  return (
    <>
      <PageHeader title={cluster === undefined ? 'Cluster' : headlineOf(cluster)} tab="Cluster">
        <p>{cluster !== undefined && <ServerText>{describe(cluster)}</ServerText>}</p>
        <ErrorMessage error={orders.error ?? found.error} />
      </PageHeader>
      <div className="cols">
        <Card title="Servers" note={cluster === undefined ? '' : `term ${cluster.term}, index ${cluster.last_index}`}>
          <table className="servers">
            <thead>
              <tr>
                <th>Name</th>
                <th>Role</th>
                <th>Log</th>
                <td />
              </tr>
            </thead>
            <tbody>
              {(cluster?.servers ?? []).map((server) => (
                <tr key={server.node}>
                  <td className="key">
                    <StatusLabel kind={hasLeader ? stateOf(server) : 'next'}>{server.name}</StatusLabel>
                  </td>
                  <td className="soft">{server.is_leader ? 'leader' : ROLES[server.role]}</td>
                  <td className="soft">{hasLeader ? lagOf(server, cluster?.last_index ?? 0) : 'unknown'}</td>
                  <td className="num">
                    {hasLeader &&
                      may('transfer') &&
                      server.role === 'voter' &&
                      !server.is_leader &&
                      server.alive !== false && (
                        <button
                          type="button"
                          className="small"
                          disabled={orders.isDisabled}
                          aria-label={`Make leader: ${server.name}`}
                          onClick={() => transferTo(server.name)}
                        >
                          Make leader
                        </button>
                      )}
                  </td>
                </tr>
              ))}
              {(cluster?.waiting ?? []).map(({ name, node }) => (
                <tr key={node}>
                  <td className="key">
                    <StatusLabel kind="next">{name}</StatusLabel>
                  </td>
                  <td className="soft" colSpan={2}>
                    waiting to join
                  </td>
                  <td className="num">
                    <Allowed to="server-add">
                      <button type="button" className="small" disabled={orders.isDisabled} onClick={() => add(name)}>
                        Add
                      </button>
                    </Allowed>
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </Card>
        {cluster?.links !== undefined && <LinksCard links={cluster.links} />}
        {/* Metrics cover all jobs, so scoped tokens cannot read them. */}
        {!isLimited && <ThisServer />}
        <BackupsCard cluster={cluster} />
        {!isLimited && <DiskCard />}
      </div>
      <UndeliveredCard />
    </>
  );
}

/** Lists missing links and nodes that have not reported. Hidden if there are none. */
function LinksCard({ links: { problems, omitted, unknown } }: { readonly links: Links }) {
  if (problems.length === 0 && unknown.length === 0) return null;
  return (
    <Card title="Links" note={problems.length === 0 ? '' : `${problems.length + omitted} broken`}>
      {problems.map(({ from, to, detail }) => (
        <p key={`${from} ${to}`}>
          <ServerText>{detail}</ServerText>.
        </p>
      ))}
      {omitted > 0 && <p className="soft">And {omitted} more.</p>}
      {unknown.length > 0 && <p className="soft">No report from {unknown.join(', ')} yet.</p>}
    </Card>
  );
}

function ThisServer() {
  const { node, metricOf } = useMetrics();
  const expiresSeconds = metricOf('carillon_expiry_timestamp_seconds', 'http-certificate');
  const days = expiresSeconds === undefined ? undefined : (expiresSeconds * 1_000 - Date.now()) / DAY_MS;
  const free = metricOf('carillon_disk_free_bytes');
  const writes = metricOf('carillon_raft_fsync_seconds_count') ?? 0;
  const spent = metricOf('carillon_raft_fsync_seconds_sum') ?? 0;
  const rows = [
    ['Free disk space', free === undefined ? undefined : bytesText(free)],
    ['Mean fsync time', writes === 0 ? undefined : duration((spent / writes) * 1_000)],
    ['Memory', bytesText(metricOf('process_resident_memory_bytes') ?? 0)],
    ['Runs waiting for a slot', metricOf('carillon_pending_runs')],
    ['Certificate', days === undefined ? undefined : days < 0 ? 'expired' : `${count(Math.floor(days), 'day')} left`],
  ] as const;
  return (
    <Card title={`This server: ${node ?? '…'}`}>
      <table className="facts">
        <tbody>
          {rows.map(
            ([name, value]) =>
              value !== undefined && (
                <tr key={name}>
                  <th scope="row">{name}</th>
                  <td className="num">{value}</td>
                </tr>
              ),
          )}
        </tbody>
      </table>
    </Card>
  );
}

const ROLES = { voter: 'voter', joining: 'joining', leaving: 'leaving', learner: 'learner' } as const;

function stateOf({ alive, wounded }: Server): Status {
  if (alive === false) return 'bad';
  return wounded ? 'late' : 'ok';
}

function lagOf({ alive, wounded, match_index: index }: Server, lastIndex: number): string {
  const behind = lastIndex - index;
  if (wounded) return 'recovering';
  const lag = behind <= LAG_MAX ? 'up to date' : `${behind.toLocaleString('en')} entries behind`;
  return alive === false ? `unreachable, ${lag}` : lag;
}

function headlineOf(cluster: Cluster): string {
  if (cluster.leader === null) return 'The cluster has no leader';
  const unreachable = countUnreachable(cluster);
  if (unreachable === 0 && cluster.links?.status === 'broken')
    return `${cluster.leader} is the leader, links are broken`;
  return unreachable === 0
    ? `${cluster.leader} is the leader, all servers are online`
    : `${cluster.leader} is the leader, ${count(unreachable, 'server is', 'servers are')} unreachable`;
}

function describe({ servers, issues = [], leader, links }: Cluster): string {
  if (issues.length > 0) return `${capitalize(issues.join('. '))}.`;
  if (leader === null) return 'An election takes about a second.';
  const voting = servers.filter(({ role }) => role === 'voter');
  const unreachable = voting.filter(({ alive }) => alive === false).length;
  const spare = Math.floor((voting.length - 1) / 2) - unreachable;
  if (voting.length === 1) return 'This is the only server, so no runs start while it is down.';
  if (spare === 0 && unreachable === 0) return 'A two-server cluster cannot tolerate a failure. Add a third server.';
  if (spare > 0 && unreachable === 0 && links?.status === 'broken') return 'The loss of a server may interrupt jobs.';
  return spare > 0
    ? `The cluster can tolerate ${count(spare, unreachable === 0 ? 'server failure' : 'more server failure')}.`
    : 'The cluster cannot tolerate another failure. Check the process and network of each unreachable server.';
}

/** Reads Prometheus metrics from the server that served the UI. */
function useMetrics() {
  const { data } = useQuery({
    queryKey: ['metrics'],
    refetchInterval: SLOW_POLL_MS,
    queryFn: async ({ signal }) => {
      const response = await fetchResponse('/metrics', { signal });
      return { node: response.headers.get('X-Whom'), text: await response.text() };
    },
  });
  /** Returns the lowest value, if several series have the label `kind`. */
  const metricOf = (name: string, kind?: string): number | undefined => {
    const labels = kind === undefined ? '' : `\\{.*\\bkind="${kind}".*\\}`;
    const found = [...(data?.text ?? '').matchAll(new RegExp(`^${name}${labels} (\\S+)$`, 'gm'))];
    return found.length === 0 ? undefined : Math.min(...found.map(([, value]) => Number(value)));
  };
  return { node: data?.node ?? null, metricOf };
}

const SHOWN_MAX = 10;

/** Lists undelivered notifications with their errors. Hidden if there are none. */
function UndeliveredCard() {
  const { items = [], given_up: givenUp = 0 } = useApi<Messages>('/v1/messages').data?.body ?? {};
  const late = items.filter(({ undelivered }) => undelivered.length > 0);
  if (late.length === 0) return null;
  return (
    <Card title="Undelivered notifications" note={givenUp === 0 ? '' : `${count(givenUp, 'notification')} abandoned`}>
      <table className="servers undelivered">
        <thead>
          <tr>
            <th>Job</th>
            <th>Channel and error</th>
            <th>Next attempt</th>
          </tr>
        </thead>
        <tbody>
          {late.slice(0, SHOWN_MAX).map((message) => (
            <Row
              key={`${message.since} ${message.problem ?? message.job} ${message.what} ${message.run}`}
              message={message}
            />
          ))}
        </tbody>
      </table>
      {late.length > SHOWN_MAX && (
        <p className="soft">And {late.length - SHOWN_MAX} more: carillon notification list</p>
      )}
    </Card>
  );
}

function Row({ message }: { readonly message: WaitingMessage }) {
  const nowMs = useNow();
  const { job, problem, what, run, next_try_at: next, undelivered } = message;
  return (
    <tr>
      <td className="key">
        {problem === undefined ? (
          <Link href={`/jobs/${encodeSegment(job)}${run === null ? '' : `/runs/${encodeSegment(run)}`}`}>{job}</Link>
        ) : (
          `(cluster: ${problem})`
        )}{' '}
        {what}
      </td>
      <td className="soft">{undelivered.map(({ receiver, error }) => `${receiver}: ${error}`).join('; ')}</td>
      <td className="soft time">{next === null ? 'abandoned' : fromNow(next, nowMs)}</td>
    </tr>
  );
}
