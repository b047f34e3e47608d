/** The jobs used by the benchmarks. Each runs on one node with the tag `my_role=web`. */
import { callJson, type HttpConnection } from './http-client.ts';

export interface BenchJob {
  readonly name: string;
  readonly schedule: string;
  readonly after?: readonly string[];
  readonly keep_runs?: number;
  readonly tags: Readonly<Record<string, string>>;
  readonly executor: string;
  readonly executor_config: Readonly<Record<string, string>>;
}

const TAGS = { my_role: 'web:1' };

/** Runs `/bin/sh -c 'echo hello'`, like a job with a top-level `command`. */
export function echoJob(name: string, schedule = '@manually'): BenchJob {
  return { name, schedule, tags: TAGS, executor: 'shell', executor_config: { command: 'echo hello', shell: 'true' } };
}

/** A distinct command for each number. Half have a pipeline, and one in eight gets a warning. */
export function cronJob(number: number): BenchJob {
  const app = `/nonexistent/app-${number}`;
  const commands = [
    `${app}/sync --quiet`,
    `cd ${app} && ./manage clearsessions >> cron.log 2>&1`,
    `${app}/report --since "1 day ago" > /dev/null 2>&1`,
    `test -x ${app}/rotate && ${app}/rotate`,
    `${app}/import 2>&1 | logger -t import`,
    `${app}/dump | gzip > ${app}/$(date +%F).gz && ${app}/upload`,
    `${app}/dump | gzip > ${app}/$(date +%F).gz; find ${app} -name '*.gz' -mtime +7 -delete`,
    `grep ERROR ${app}/app.log | sort | ${app}/notify`,
  ];
  const command = commands[number % commands.length] ?? '';
  return { ...echoJob(`job-${number}`, '@every 24h'), executor_config: { command, shell: 'true' } };
}

/** Calls the no-op function. */
export function noopJob(name: string, schedule = '@manually'): BenchJob {
  return { name, schedule, tags: TAGS, executor: 'function', executor_config: { module: 'noop.js', export: 'noop' } };
}

export async function putJob(connection: HttpConnection, job: BenchJob): Promise<void> {
  await callJson(connection, { method: 'POST', path: '/v1/jobs', body: job, status: 201 });
}

/** Saves `count` jobs, using the connections in parallel. */
export async function putJobs(
  connections: readonly HttpConnection[],
  count: number,
  job: (number: number) => BenchJob,
): Promise<void> {
  let number = 0;
  const saveJobs = async (connection: HttpConnection) => {
    while (number < count) await putJob(connection, job(number++));
  };
  await Promise.all(connections.map(saveJobs));
}
