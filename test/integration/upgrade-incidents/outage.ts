/** A database that is down until the file `repaired` exists, and a token that is about to expire. */
import type { Cluster } from '../../helpers/cluster.ts';

export const REPORTS = Array.from({ length: 20 }, (_unused, number) => `report-${number}`);

export async function startOutage(cluster: Cluster): Promise<void> {
  const token = await cluster.call('POST', '/v1/tokens/deploy', {
    body: { role: 'viewer', expires: '1h' },
    status: 201,
  });
  await cluster.call('GET', '/v1/jobs', { headers: { Authorization: `Bearer ${token.body['token']}` } });
  await refreshExpiries(cluster);
  const command = `test -e ${cluster.path('repaired')} || { echo db1: connection refused >&2; exit 1; }`;
  for (const name of REPORTS)
    await cluster.call('POST', '/v1/jobs', { body: { name, schedule: '@manually', command, targets: 1 }, status: 201 });
  await runJobs(cluster, REPORTS);
}

/** Otherwise the servers check for expiry only once a minute. */
async function refreshExpiries(cluster: Cluster): Promise<void> {
  await cluster.call('GET', '/v1/doctor');
}

export async function runJobs(cluster: Cluster, names: readonly string[]): Promise<void> {
  for (const name of names) await cluster.call('POST', `/v1/jobs/${name}/run?wait=false`, { status: 202 });
}
