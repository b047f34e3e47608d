/** The positions in their JetStream streams that `carillon restore --jobs-only` gives to jobs. */
import { CodedError } from '../../../base/errors.ts';
import { keys } from '../../../scheduler/state/model/row-keys.ts';
import type { StateRow } from '../../../scheduler/state/model/state-row.ts';
import type { Session } from '../common/session.ts';
import { requireFeature } from './require-feature.ts';

/** Returns `stream_position` by job name. Throws if the cluster would ignore it, because messages would run again. */
export async function streamPositions(
  { ask, client }: Session,
  rows: ReadonlyMap<string, StateRow>,
  isNeeded: (job: string, stream: string) => boolean,
): Promise<ReadonlyMap<string, string>> {
  const positions = new Map<string, string>();
  for (const row of rows.values()) {
    if (row.type !== 'job') continue;
    const { name, natsStream } = row.job;
    const status = rows.get(keys.status(row.uid));
    const cursor = status?.type === 'status' ? status.streamCursor : undefined;
    if (cursor?.stream === natsStream && isNeeded(name, natsStream))
      positions.set(name, `${cursor.sequence}@${Math.ceil(cursor.storedMs)}`);
  }
  const [name] = positions.keys();
  if (name === undefined) return positions;
  const problem = `the stream position of job ${name} cannot be restored`;
  if (!/^https?:/i.test(client.url)) throw new CodedError('invalid', `${problem} over NATS: use an http:// address`);
  await requireFeature(ask, 'corrected-defaults', `${problem} yet`);
  return positions;
}
