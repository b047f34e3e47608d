/** Finds streams that store the API's or a job's subjects. Such a stream answers each request before Carillon does. */
import type { NatsConnection } from 'nats';
import { subjectsOverlap } from '../jobs/subjects.ts';
import { managerOf } from './nats-requests.ts';

/** Further streams are not checked. */
const STREAMS_MAX = 2_000;

/** Returns a description by job name, and under '' for the API. `jobs` has the job names by subject. */
export async function findOverlaps(
  connection: NatsConnection,
  cluster: string,
  jobs: ReadonlyMap<string, readonly string[]>,
): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>();
  let streams = 0;
  for await (const { config } of (await managerOf(connection)).streams.list()) {
    const { name, subjects = [], no_ack: isSilent = false } = config;
    for (const stored of isSilent ? [] : subjects) {
      const cause = `JetStream stream ${name} stores ${stored}, so it answers requests before Carillon does`;
      if (subjectsOverlap(stored, `carillon.${cluster}.api.>`))
        found.set('', `${cause}, and keeps their API tokens: remove the subject from the stream, and purge it`);
      for (const [subject, names] of jobs)
        for (const job of subjectsOverlap(stored, subject) ? names : [])
          found.set(
            job,
            `${cause}, and publishers see no refusals: set nats_stream to ${name}, or use another subject`,
          );
    }
    streams += 1;
    if (streams === STREAMS_MAX) break;
  }
  return found;
}
