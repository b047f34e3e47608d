/** The cluster page: leader, replication progress, servers waiting to join, and this server's metrics. */
import type { Cluster } from '../../src/api/rows/cluster-answers.ts';
import { part, query } from '../api.ts';
import type { Server } from '../api-types.ts';
import { SOON_MS, useApi, useOrders } from '../data.ts';
import { awayServers } from '../health.ts';
import { useMetrics } from '../metrics.ts';
import { say } from '../notices.ts';
import type { Kind } from '../outcome.ts';
import { Allowed } from '../parts/allowed.tsx';
import { Card, Head, Problem } from '../parts/card.tsx';
import { State } from '../parts/mark.tsx';
import { UndeliveredCard } from '../parts/undelivered.tsx';
import { useRights } from '../rights.ts';
import { duration } from '../time.ts';
import { capital, count } from '../words.ts';

/** A lag of up to this many entries is normal replication delay. */
const BEHIND = 100;

export function ClusterPage() {
  const found = useApi<Cluster>('/v1/cluster', SOON_MS);
  const cluster = found.data?.body;
  const isLed = cluster?.leader !== null;
  const orders = useOrders();
  const { may, isLimited } = useRights();
  const lead = (name: string) =>
    orders.mutate([{ method: 'POST', path: `/v1/cluster/transfer${query({ to: name })}` }], {
      onSuccess: () => say(`${name} leads now.`),
    });
  const add = (name: string) =>
    orders.mutate([{ method: 'POST', path: `/v1/cluster/servers/${part(name)}` }], {
      onSuccess: () => say(`${name} joins, and votes once it has the log.`),
    });
  return (
    <>
      <Head title={cluster === undefined ? 'Cluster' : headlineOf(cluster)} tab="Cluster">
        <p>{cluster !== undefined && describe(cluster)}</p>
        <Problem error={orders.error ?? found.error} />
      </Head>
      <div className="cols">
        <Card title="Servers" note={cluster === undefined ? '' : `term ${cluster.term}, entry ${cluster.last_index}`}>
          <table className="servers">
            <thead>
              <tr>
                <th>Name</th>
                <th>Role</th>
                <th>Log</th>
                <th />
              </tr>
            </thead>
            <tbody>
              {(cluster?.servers ?? []).map((server) => (
                <tr key={server.node}>
                  <td className="key">
                    <State kind={isLed ? stateOf(server) : 'next'}>{server.name}</State>
                  </td>
                  <td className="soft">{server.is_leader ? 'leads' : ROLES[server.role]}</td>
                  <td className="soft">{isLed ? lagOf(server, cluster?.last_index ?? 0) : 'not known now'}</td>
                  <td className="num">
                    {isLed &&
                      may('transfer') &&
                      server.role === 'voter' &&
                      !server.is_leader &&
                      server.alive !== false && (
                        <button
                          type="button"
                          className="small"
                          disabled={orders.isOff}
                          aria-label={`Let it lead: ${server.name}`}
                          onClick={() => lead(server.name)}
                        >
                          Let it lead
                        </button>
                      )}
                  </td>
                </tr>
              ))}
              {(cluster?.waiting ?? []).map(({ name, node }) => (
                <tr key={node}>
                  <td className="key">
                    <State kind="next">{name}</State>
                  </td>
                  <td className="soft" colSpan={2}>
                    waits to join
                  </td>
                  <td className="num">
                    <Allowed to="server-add">
                      <button type="button" className="small" disabled={orders.isOff} onClick={() => add(name)}>
                        Add it
                      </button>
                    </Allowed>
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </Card>
        {/* Metrics cover all jobs, so scoped tokens cannot read them. */}
        {!isLimited && <ThisServer />}
        <UndeliveredCard />
      </div>
    </>
  );
}

function ThisServer() {
  const { node, figureOf } = useMetrics();
  const days = figureOf('carillon_http_certificate_days');
  const free = figureOf('carillon_disk_free_bytes');
  const writes = figureOf('carillon_raft_fsync_seconds_count') ?? 0;
  const spent = figureOf('carillon_raft_fsync_seconds_sum') ?? 0;
  const rows = [
    ['Free disk', free === undefined ? undefined : bytes(free)],
    ['A write to disk takes', writes === 0 ? undefined : duration((spent / writes) * 1_000)],
    ['Memory', bytes(figureOf('process_resident_memory_bytes') ?? 0)],
    ['Runs that wait', figureOf('carillon_pending_runs')],
    [
      'Certificate',
      days === undefined ? undefined : days < 0 ? 'has expired' : `${count(Math.floor(days), 'day')} left`,
    ],
  ] as const;
  return (
    <Card title={`This page comes from ${node ?? '…'}`}>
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

const ROLES = { voter: 'votes', joining: 'joins', leaving: 'leaves', learner: 'only follows' } as const;

function stateOf({ alive, wounded }: Server): Kind {
  if (alive === false) return 'bad';
  return wounded ? 'late' : 'ok';
}

function lagOf({ alive, wounded, match_index: index }: Server, lastIndex: number): string {
  const behind = lastIndex - index;
  if (wounded) return 'takes the state anew';
  const lag = behind <= BEHIND ? 'up to date' : `${behind.toLocaleString('en')} entries behind`;
  return alive === false ? `away, ${lag}` : lag;
}

function headlineOf(cluster: Cluster): string {
  if (cluster.leader === null) return 'No server leads now';
  const away = awayServers(cluster);
  return away === 0
    ? `${cluster.leader} leads, all is well`
    : `${cluster.leader} leads, ${count(away, 'server is', 'servers are')} away`;
}

function describe({ servers, issues = [], leader }: Cluster): string {
  if (issues.length > 0) return `${capital(issues.join('. '))}.`;
  if (leader === null) return 'An election takes about a second.';
  const voting = servers.filter(({ role }) => role === 'voter');
  const away = voting.filter(({ alive }) => alive === false).length;
  const spare = Math.floor((voting.length - 1) / 2) - away;
  if (voting.length === 1) return 'It is the only server: nothing is decided while it is away.';
  if (spare === 0 && away === 0) return 'Neither server may fail: add a third.';
  return spare > 0
    ? `${count(spare, away === 0 ? 'server' : 'more server')} may fail, and all goes on.`
    : 'No other server may fail now: bring back or replace the one that is away.';
}

function bytes(number: number): string {
  const [unit, size] = number >= 2 ** 30 ? (['GiB', 2 ** 30] as const) : (['MiB', 2 ** 20] as const);
  return `${(number / size).toFixed(number / size < 10 ? 1 : 0)} ${unit}`;
}
