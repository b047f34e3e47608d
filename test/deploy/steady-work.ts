/** Work that must continue while the nodes of a Compose cluster are replaced. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { connect, headers, type NatsConnection, RequestError, TimeoutError } from 'nats';
import { until } from '../helpers/dev-node.ts';
import { assertNoGaps, describeFires, firstSecondMs, readFires } from '../helpers/fires.ts';
import { type SecureCluster, WAIT_MS } from './secure-cluster.ts';

const SUBMIT_MS = 500;
const PAGE_SIZE = 100;

/**
 * Runs `change` with NATS submissions and a job that is due on all agents every second. Checks that every scheduled
 * time ran, on no more agents than there were before, and that every submission was accepted and ran once. Returns a summary.
 */
export async function withSteadyWork(cluster: SecureCluster, change: () => Promise<void>): Promise<string> {
  const id = randomUUID().slice(0, 8);
  const [tick, order] = [`tick-${id}`, `order-${id}`];
  const put = (name: string, schedule: string, ...flags: readonly string[]) =>
    cluster.cli('job', 'put', '--name', name, '--schedule', schedule, ...flags, '--command=true', '--keep-runs=9999');
  const pass = await cluster.cli('token', 'create', order, '--role=runner', `--jobs=${order}`);
  const agents = (await cluster.containers('agent')).length;
  await put(order, '@manually', '--targets=1');
  await put(tick, '@every 1s', '--targets=all');
  const firstMs = firstSecondMs((await cluster.call('GET', `/v1/jobs/${tick}?consistent=true`)).body);
  const servers = [4222, 4223, 4224].map((port) => `localhost:${port}`);
  const login = { servers, user: order, pass, tls: { caFile: cluster.caFile }, maxReconnectAttempts: -1 };
  const nats = await until('the login works', () => connect(login).catch(() => undefined), WAIT_MS);
  const pending: Promise<Submission>[] = [];
  const timer = setInterval(() => pending.push(submit(nats, order)), SUBMIT_MS);
  try {
    await change().finally(() => clearInterval(timer));

    const lastMs = Date.now();
    const submissions = await Promise.all(pending);
    const settledFires = async () => {
      const fires = await readFires(cluster, tick);
      const end = fires.findIndex(({ scheduled_at: at = '' }) => Date.parse(at) > lastMs) + 1;
      return end > 0 && fires.slice(0, end).every(({ outcome }) => outcome !== 'open')
        ? fires.slice(0, end)
        : undefined;
    };
    const fires = await until('all scheduled times have an outcome', settledFires, WAIT_MS);
    assertNoGaps(fires, firstMs, lastMs);
    assert.deepEqual(
      { fires: describeFires(fires), refusals: submissions.flatMap(({ refusal }) => refusal ?? []) },
      { fires: `ran×${fires.length}`, refusals: [] },
    );
    const counter = async (job: string, name: string) => (await cluster.call('GET', `/v1/jobs/${job}`)).body[name];
    const haveAllRun = async () => (await counter(order, 'success_count')) === submissions.length || undefined;
    await until(`exactly ${submissions.length} submissions have succeeded`, haveAllRun, WAIT_MS);
    assert.equal(await counter(tick, 'error_count'), 0);
    assert.equal(await mostNodesPerRun(cluster, tick), agents, 'the highest number of agents in one run');
    const resent = submissions.filter(({ sends }) => sends > 1).length;
    return `${fires.length} scheduled times and ${submissions.length} submissions ran; ${resent} were sent again`;
  } finally {
    await nats.close();
    await put(tick, '@manually');
  }
}

async function mostNodesPerRun(cluster: SecureCluster, job: string): Promise<number> {
  const counts = new Map<unknown, number>();
  for (let start = 0; ; start += PAGE_SIZE) {
    // Oldest first, so that new attempts do not shift the pages.
    const page = await cluster.list(
      `/v1/jobs/${job}/executions?_sort=started_at&_order=ASC&_start=${start}&_end=${start + PAGE_SIZE}`,
    );
    for (const { scheduled_at: at, success } of page) if (success) counts.set(at, (counts.get(at) ?? 0) + 1);
    if (page.length < PAGE_SIZE) return Math.max(...counts.values());
  }
}

interface Submission {
  readonly sends: number;
  readonly refusal?: string;
}

/** Sends the request again only if there was no response, as docs/nats.md requires. Any error response is a refusal. */
async function submit(nats: NatsConnection, name: string): Promise<Submission> {
  const options = { timeout: 10_000, headers: headers() };
  options.headers.set('Nats-Msg-Id', randomUUID());
  // Without a payload, servers before 0.16 refuse a limited token's request during a leadership transfer.
  const body = JSON.stringify({ name, wait: false, payload: 1 });
  let sends = 0;
  const send = () => {
    sends += 1;
    return nats.request('carillon.carillon.api.job.run', body, options).catch((error) => {
      if (error instanceof TimeoutError || error instanceof RequestError) return pause(SUBMIT_MS, undefined);
      throw error;
    });
  };
  try {
    const reply = await until('a server responds', send, 30_000);
    return reply.headers?.has('Nats-Service-Error-Code') ? { sends, refusal: reply.string() } : { sends };
  } catch (error) {
    return { sends, refusal: String(error) };
  }
}
