/** Loads the definitions of a root job and its descendants. */
import { useMemo } from 'react';
import type { Job } from '../../src/api/job-schemas.ts';
import { ApiError, encodeSegment, fetchJson, type Reply, type Request } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { nodeOf } from '../jobs/dependency-graph.ts';
import type { Definitions } from './workflow-graph.ts';

/** For more jobs than this, one page of the job list is cheaper than a request for each. */
const SINGLE_MAX = 25;
/** Further jobs appear once a workflow run reaches them. */
const JOBS_MAX = 1_000;

export interface LoadedDefinitions {
  readonly definitions: Definitions;
  /** The root's time zone. */
  readonly zone: string | undefined;
}

/** Empty while loading, and if the root has been deleted. Runs do not change definitions, so there is no polling. */
export function useDefinitions(root: string | undefined): LoadedDefinitions {
  // The fragment keeps this query apart from that of the job alone.
  const path = root === undefined ? null : `${pathOf(root)}#descendants`;
  const { data } = useApi(path, false, loadDescendants);
  return useMemo(() => {
    const jobs = data?.path === path ? data.body : [];
    return { definitions: new Map(jobs.map((job) => [job.name, nodeOf(job)])), zone: jobs[0]?.zone };
  }, [data, path]);
}

async function loadDescendants(path: string, request?: Request): Promise<Reply<readonly Job[]>> {
  const reply = await fetchJson<Job>(path, request);
  const found = new Map([[reply.body.name, reply.body]]);
  let listed: ReadonlyMap<string, Job> | undefined;
  for (let level = [reply.body]; level.length > 0;) {
    const children = new Set(level.flatMap((job) => job.dependent_jobs ?? []));
    const names = [...children].filter((name) => !found.has(name)).slice(0, JOBS_MAX - found.size);
    if (listed === undefined && found.size + names.length > SINGLE_MAX) {
      const { body } = await fetchJson<readonly Job[]>(`/v1/jobs?_end=${JOBS_MAX}`, request);
      listed = new Map(body.map((job) => [job.name, job]));
    }
    const jobs = await Promise.all(names.map((name) => listed?.get(name) ?? loadJob(name, request)));
    level = jobs.filter((job) => job !== undefined);
    for (const job of level) found.set(job.name, job);
  }
  return { ...reply, body: [...found.values()] };
}

/** Undefined if the job has been deleted, or is outside the token's scope. */
async function loadJob(name: string, request?: Request): Promise<Job | undefined> {
  try {
    return (await fetchJson<Job>(pathOf(name), request)).body;
  } catch (error) {
    if (error instanceof ApiError && (error.status === 403 || error.status === 404)) return undefined;
    throw error;
  }
}

function pathOf(job: string): string {
  return `/v1/jobs/${encodeSegment(job)}`;
}
