/** A receiver that gets the incidents of all jobs, so that leaders track and report them during the faults. */
import type { Messages } from '../../../src/api/notifications/schemas.ts';
import { levelOf } from '../../../src/base/features.ts';
import { until } from '../cluster/wait.ts';
import type { World } from './team.ts';

const NAME = 'on-call';

/** The request is refused until an upgrade has finished. */
export async function subscribeToIncidents({ admin, witness, level }: World): Promise<void> {
  if (level < levelOf('incident-reports')) return;
  await admin.send(`PUT /v1/receivers/${NAME}`, { type: 'slack', url: witness.receiverUrl(NAME), on: 'incident' });
}

/** Leaves no report waiting: a restore drops those, so the restored cluster would differ from the idle one. */
export async function stopIncidentReports(world: World): Promise<void> {
  const { admin, witness, coverage, level } = world;
  if (level < levelOf('incident-reports')) return;
  const isDelivered = async (): Promise<boolean> => (await admin.read<Messages>('/v1/messages')).waiting === 0;
  await until('all incident reports are delivered', async () => {
    if (!(await isDelivered())) return false;
    await admin.send(`DELETE /v1/receivers/${NAME}`);
    if (await isDelivered()) return true;
    // A report was queued just before the deletion.
    await subscribeToIncidents(world);
    return false;
  });
  if (witness.notified.has(NAME)) coverage.add('checked', 'incident-reports');
}
