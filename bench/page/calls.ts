/** The API requests that each page in `web/pages` sends on load. Search terms, filters and offsets vary by round. */
import type { PageJobs } from './jobs.ts';

export interface PageVisit {
  /** The page's file name in `web/pages`. */
  readonly page: string;
  /** Relative to `/ui/`. */
  readonly address: string;
  readonly calls: readonly string[];
}

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** Page size of the job list. */
const ROWS = 50;
const UNHEALTHY = 'failed,partially_failed,missed';

/** `names` are the jobs due next, which several pages show. `run` is a finished run. */
export interface Examples {
  readonly names: readonly string[];
  readonly run: { readonly id: string; readonly job: string; readonly time: string };
}

export function visitsOf(round: number, jobs: PageJobs, { names, run }: Examples): readonly PageVisit[] {
  const number = (round * 104_729) % jobs.count;
  const [label, value] = jobs.labelOf(number);
  const searchTerm = jobs.wordOf(number);
  const job = jobs.nameOf(number % Math.ceil(jobs.count / 2));
  const hour = `from=${Date.now() - HOUR_MS}&to=${Date.now() + HOUR_MS}`;
  const timelinePath = `/v1/score?jobs=${names.slice(0, 12).join(',')}&${hour}&step=120s&limit=100`;
  const startsPath = `/v1/starts?${hour}&step=60s`;
  const start = number - (number % ROWS);
  const lists = [
    `_start=${start}&_end=${start + ROWS}`,
    `q=${searchTerm}&_start=0&_end=${ROWS}`,
    `status=${UNHEALTHY}&_start=${ROWS}&_end=${2 * ROWS}`,
    `metadata[${label}]=${value}&_sort=next&_start=0&_end=${ROWS}`,
    `q=${searchTerm}&disabled=true&_sort=last_error&_order=DESC&_start=0&_end=${ROWS}`,
  ].map((fields) => `/v1/jobs?${fields}`);
  const runs = ['', 'state=failed,partially-failed&', 'state=missed&', `job=${job}&`, 'state=pending,running&'];
  return [
    {
      page: 'overview',
      address: '',
      calls: [
        `/v1/jobs?status=${UNHEALTHY}&disabled=false&_sort=last_error&_order=DESC&_end=20`,
        '/v1/jobs?_sort=next&_end=12',
        '/v1/cluster',
        '/v1/members',
        '/v1/busy',
        timelinePath,
        startsPath,
      ],
    },
    {
      page: 'jobs',
      address: `jobs?q=${searchTerm}`,
      calls: [...lists, `/v1/score?jobs=${names.join(',')}&from=0&limit=30`],
    },
    {
      page: 'runs',
      address: 'runs?state=failed,partially-failed',
      calls: runs.map((fields) => `/v1/runs?${fields}limit=50`),
    },
    {
      page: 'job',
      address: `jobs/${job}`,
      calls: [
        '',
        '/score?from=0&limit=100',
        '/preview?count=3',
        '/runs?_end=50',
        '/executions?_end=100&output_size_limit=1',
      ].map((rest) => `/v1/jobs/${job}${rest}`),
    },
    {
      page: 'run',
      address: `jobs/${run.job}/runs/${run.id}`,
      calls: [`/v1/jobs/${run.job}/runs/${run.id}`, `/v1/jobs/${run.job}/why?time=${encodeURIComponent(run.time)}`],
    },
    {
      page: 'upcoming',
      address: 'upcoming',
      calls: [
        '/v1/jobs?_sort=next&disabled=false&_end=30',
        '/v1/upcoming?periods=true',
        `/v1/score?jobs=${names.slice(0, 30).join(',')}&limit=20`,
        startsPath,
      ],
    },
    { page: 'nodes', address: 'nodes', calls: ['/v1/members'] },
    { page: 'cluster', address: 'cluster', calls: ['/v1/cluster', '/v1/settings'] },
    { page: 'editor', address: `jobs/${job}/edit`, calls: [`/v1/jobs/${job}`] },
  ];
}

/** Lists and searches, which users wait for after each keystroke. */
export function isList(call: string): boolean {
  return /^\/v1\/(jobs|runs)\?/.test(call);
}
