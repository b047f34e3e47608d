/** Shows a job's refused and ignored webhook deliveries, as JSON and as part of the answer to `why`. */
import { type RefusedDelivery, recentDeliveries } from '../../jobs/runs/refused-deliveries.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import type { JsonOut } from '../json.ts';

const DESCRIBED_MAX = 3;

/** Returns the field `refused_deliveries`, or nothing if there are none. */
export function writeDeliveries(view: JobView, nowMs: number): Readonly<Record<string, JsonOut>> {
  const records = recentDeliveries(view.refusedDeliveries ?? [], nowMs).map(({ firstMs, lastMs, ...record }) => ({
    ...record,
    first: writeInstant(firstMs),
    last: writeInstant(lastMs),
  }));
  return records.length === 0 ? {} : { refused_deliveries: records };
}

/** Describes the newest records, refusals before ignored deliveries. */
export function describeDeliveries(view: JobView, nowMs: number, formatTime: (atMs: number) => string): string {
  const rank = ({ reason }: RefusedDelivery): number => (reason === 'ignored' ? 1 : 0);
  const records = recentDeliveries(view.refusedDeliveries ?? [], nowMs);
  const described = records
    .toSorted((left, right) => rank(left) - rank(right))
    .slice(0, DESCRIBED_MAX)
    .map(({ reason, event, count, lastMs, address, message }) => {
      const which = event === undefined ? '' : ` of the event ${event}`;
      const what = count === 1 ? `a webhook delivery${which} was` : `${count} webhook deliveries${which} were`;
      const when = `${count === 1 ? '' : ', the last'} at ${formatTime(lastMs)}${address ? ` from ${address}` : ''}`;
      return `; ${what} ${reason === 'ignored' ? 'ignored' : 'refused'}${when}: ${message}`;
    })
    .join('');
  if (records.length <= DESCRIBED_MAX) return described;
  return `${described}; refused_deliveries in the JSON response lists all ${records.length} reasons and events`;
}
