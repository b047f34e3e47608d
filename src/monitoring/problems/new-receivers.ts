/** Tracks the open incidents that a receiver has missed, because it subscribed to `problem` after they were sent. */

import type { AttentionKind } from '../../jobs/attention.ts';
import type { NotificationSubscription } from '../../messages/subscriptions.ts';
import type { AttentionNote } from '../../scheduler/state/model/notification-rows.ts';
import { isOfRuns } from '../../scheduler/state/notifications/incidents.ts';
import type { JobProblem } from '../../api/problems/select.ts';

export class NewReceivers {
  /** By receiver: whether its defaults include `problem`. Undefined before the first update. */
  #known: ReadonlyMap<string, boolean> | undefined;
  /** Receiver names, by incident. */
  #owed = new Map<string, readonly string[]>();

  /** Returns the most urgent problem of each incident that is still owed. The rules later drop receivers that do not match. */
  update(subscriptions: readonly NotificationSubscription[], problems: readonly JobProblem[]): readonly JobProblem[] {
    const [added, earlier] = [this.#findAdded(subscriptions), this.#owed];
    if (added.length + earlier.size === 0) return [];
    this.#owed = new Map();
    const owed: JobProblem[] = [];
    for (const problem of problems) {
      const { job, kind, taken } = problem;
      const key = incidentKey(job.uid, kind);
      const names = [...new Set([...(earlier.get(key) ?? []), ...added])];
      if (names.length === 0 || job.incidents?.[kind] !== 'open' || taken !== undefined || this.#owed.has(key))
        continue;
      this.#owed.set(key, names);
      owed.push(problem);
    }
    return owed;
  }

  address(note: AttentionNote): AttentionNote {
    return { ...note, incident: 'open', onlyTo: this.#owed.get(incidentKey(note.uid, note.kind)) ?? [] };
  }

  onSubmitted(notes: readonly AttentionNote[]): void {
    for (const { uid, kind, onlyTo } of notes) if (onlyTo !== undefined) this.#owed.delete(incidentKey(uid, kind));
  }

  #findAdded(subscriptions: readonly NotificationSubscription[]): readonly string[] {
    const current = new Map<string, boolean>();
    for (const { receiver, happenings } of subscriptions)
      if (receiver !== undefined) current.set(receiver, happenings.includes('problem'));
    const known = this.#known ?? current;
    this.#known = current;
    return [...current.keys()].filter((name) => !known.has(name) || (current.get(name) && !known.get(name)));
  }
}

/** The problems of a job's runs are one incident. */
function incidentKey(uid: string, kind: AttentionKind): string {
  return isOfRuns(kind) ? uid : `${uid} ${kind}`;
}
