/** Measures how soon restarted servers fire jobs and list them again. */
import { type BenchJob, noopJob } from '../bench-jobs.ts';
import { waitFor } from '../harness.ts';

/** Save this job before the servers stop. */
export const TICK_JOB: BenchJob = noopJob('every-second', '* * * * * *');
/** A list that needs the job index, unlike the one by name. */
export const INDEXED_LIST = '/v1/jobs?_sort=next&_end=25';
/**
 * A new cluster records the version of its time zone data by the leader's second sweep. If it stops earlier, the next
 * leader checks all jobs in a paced background scan, as after an update of that data.
 */
export const ZONE_VERSION_MS = 6_000;

const WAIT_MS_MAX = 180_000;

interface Fires {
  readonly items: readonly { readonly scheduled_at?: string }[];
}

/** Call when the processes have been started, which was at `startedMs`. Returns the time until each milestone. */
export async function timeRestart(
  urls: readonly string[],
  startedMs: number,
): Promise<(readonly [label: string, tookMs: number])[]> {
  const allAnswer = async (path: string): Promise<boolean> =>
    (await Promise.all(urls.map((url) => read(url + path)))).every((body) => body !== undefined);
  const hasFired = async (): Promise<boolean> => {
    const fires = await read<Fires>(`${urls[0]}/v1/jobs/${TICK_JOB.name}/fires?limit=10`);
    // Only an outcome with a run has `scheduled_at`.
    return fires?.items.some((fire) => Date.parse(fire.scheduled_at ?? '') >= startedMs) ?? false;
  };
  const milestones: Readonly<Record<string, () => Promise<boolean>>> = {
    'a job fires': hasFired,
    'the list by name answers': () => allAnswer('/v1/jobs?_end=25'),
    'a sorted list answers': () => allAnswer(INDEXED_LIST),
  };
  return Promise.all(
    Object.entries(milestones).map(async ([label, isMet]) => {
      if (!(await waitFor(isMet, WAIT_MS_MAX))) throw new Error(`timed out waiting until ${label}`);
      return [`restart until ${label}`, Date.now() - startedMs] as const;
    }),
  );
}

async function read<Body>(url: string): Promise<Body | undefined> {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(WAIT_MS_MAX) });
    const body = (await response.json()) as Body;
    return response.ok ? body : undefined;
  } catch {
    // Not listening yet.
    return undefined;
  }
}
