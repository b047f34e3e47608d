/**
 * Whether the cluster of a server has had jobs. Its state knows that, but opens only after the hall has decided who may run. So
 * `node.json` keeps what the state said last, and the next start says it from its first word on.
 *
 * The note may wrongly say "no": after a crash right after the first job, after a recovery, or if `carillon dev` has used the
 * directory. Another cluster of the same name can then start before the state is open. Both go on, and warn of the conflict.
 */
import { messageOf } from '../base/errors.ts';
import type { Log } from '../base/telemetry.ts';
import { type IdentityFiles, noteJobs } from './identity.ts';
import type { Presence } from './presence.ts';

export interface JobsWatch {
  readonly presence: Pick<Presence, 'identity' | 'hadJobs' | 'isStateOpen'>;
  readonly files: IdentityFiles;
  readonly log: Log;
  /** Asks the state; undefined: it does not know yet. */
  readonly look: () => boolean | undefined;
}

/** Each word in the hall asks `look`, until it says yes. Call the result before the state closes: its last answer then stands. */
export function watchJobs({ presence, files, log, look }: JobsWatch): () => Promise<void> {
  let known = presence.identity.hadJobs;
  let noted = Promise.resolve();
  const ask = (): boolean | undefined => {
    // Yes is for good: after a crash the state may be behind the first job again.
    const found = known === true ? known : look();
    if (found === undefined || found === known) return known;
    known = found;
    noted = noted
      .then(() => noteJobs(files, found))
      // The next start tries again.
      .catch((error: unknown) => log.warn(`cannot note whether the cluster has had jobs: ${messageOf(error)}`));
    return known;
  };
  presence.hadJobs = ask;
  presence.isStateOpen = true;
  return () => {
    const last = ask();
    presence.hadJobs = () => last;
    return noted;
  };
}
