/** A receiver that gets the incidents of all jobs, so that leaders track and report them during the faults. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Messages } from '../../../src/api/notifications/schemas.ts';
import { until } from '../cluster/wait.ts';
import type { World } from './team.ts';

const NAME = 'on-call';
/** Each has a job that cannot reach it. Their errors share a pattern, and the receiver must be shown both. */
const HOSTS = ['east-db', 'west-db'];
const RERUN_MS = 5_000;

export async function subscribeToIncidents(world: World): Promise<void> {
  const { admin } = world;
  await subscribe(world);
  for (const host of unreportedHosts(world)) {
    const command = `sh -c 'echo no route to \\"${host}\\"; exit 1'`;
    await admin.send('POST /v1/jobs', { name: host, schedule: '@manually', command, targets: 1 });
    await admin.send(`POST /v1/jobs/${host}/run?wait=false`);
  }
}

async function subscribe({ admin, witness }: World): Promise<void> {
  await admin.send(`PUT /v1/receivers/${NAME}`, { type: 'slack', url: witness.receiverUrl(NAME), on: 'incident' });
}

function unreportedHosts({ witness }: World): readonly string[] {
  return HOSTS.filter((host) => !witness.notified.get(NAME)?.includes(`no route to \\"${host}\\"`));
}

/** Leaves no report waiting: a restore drops those, so the restored cluster would differ from the idle one. */
export async function stopIncidentReports(world: World): Promise<void> {
  const { admin, witness, coverage } = world;
  // A fault may have ended the jobs' runs in another way.
  await until('each cause is reported', async () => {
    await subscribeToIncidents(world);
    if (unreportedHosts(world).length > 0) await pause(RERUN_MS);
    return unreportedHosts(world).length === 0;
  });
  for (const host of HOSTS) await admin.send(`DELETE /v1/jobs/${host}`);
  const isDelivered = async (): Promise<boolean> => (await admin.read<Messages>('/v1/messages')).waiting === 0;
  await until('all incident reports are delivered', async () => {
    if (!(await isDelivered())) return false;
    await admin.send(`DELETE /v1/receivers/${NAME}`);
    if (await isDelivered()) return true;
    // A report was queued just before the deletion.
    await subscribe(world);
    return false;
  });
  if (witness.notified.has(NAME)) coverage.add('checked', 'incident-reports');
}
