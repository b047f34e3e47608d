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
        const previous = stored.get(key);
        stored.set(key, schedule);
        if (previous === undefined) return { key, outcome: 'created' };
        return { key, outcome: isDeepStrictEqual(previous, schedule) ? 'unchanged' : 'updated' };
      }),
    };
  }

  list(queue: string, prefix = ''): QueueSchedules {
    const all = [...(this.#byQueue.get(queue)?.values() ?? [])];
    const items = all
      .filter(({ key }) => key.startsWith(prefix))
      .sort((a, b) => (a.key < b.key ? -1 : 1))
      .map((schedule) => ({ ...schedule, timezone: schedule.timezone ?? 'UTC', next: null }));
    return { items, next: null, total: all.length };
  }

  remove(queue: string, key: string): RemovedSchedule {
    return { key, removed: this.#byQueue.get(queue)?.delete(key) ?? false };
  }
}
