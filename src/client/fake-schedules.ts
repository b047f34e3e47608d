/** The queue schedules of a `FakeCluster`. They never enqueue a run. */
import { isDeepStrictEqual } from 'node:util';
import type {
  QueueSchedules,
  RemovedSchedule,
  SavedSchedules,
  ScheduleDocument,
} from '../api/queue-schedules/schemas.ts';

export class FakeSchedules {
  readonly #byQueue = new Map<string, Map<string, ScheduleDocument>>();

  save(queue: string, schedules: readonly ScheduleDocument[]): SavedSchedules {
    const stored = this.#byQueue.get(queue) ?? new Map<string, ScheduleDocument>();
    this.#byQueue.set(queue, stored);
    return {
      schedules: schedules.map((schedule) => {
        const { key } = schedule;
        const id = `${schedule.type ?? ''} ${key}`;
        const previous = stored.get(id);
        stored.set(id, schedule);
        if (previous === undefined) return { key, outcome: 'created' };
        return { key, outcome: isDeepStrictEqual(previous, schedule) ? 'unchanged' : 'updated' };
      }),
    };
  }

  list(queue: string, prefix = '', type?: string): QueueSchedules {
    const all = [...(this.#byQueue.get(queue)?.values() ?? [])];
    const items = all
      .filter((schedule) => schedule.key.startsWith(prefix) && (type === undefined || schedule.type === type))
      .sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key))
      .map((schedule) => ({ ...schedule, timezone: schedule.timezone ?? 'UTC', next: null }));
    return { items, next: null, total: all.length };
  }

  remove(queue: string, key: string, type?: string): RemovedSchedule {
    const stored = this.#byQueue.get(queue) ?? new Map<string, ScheduleDocument>();
    const { size } = stored;
    for (const [id, one] of stored) if (one.key === key && (type === undefined || one.type === type)) stored.delete(id);
    return { key, removed: stored.size < size };
  }
}
