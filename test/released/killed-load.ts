/** What the tests share whose data was recorded by killing a release under load. */
import { type DevNode, until } from '../helpers/dev-node.ts';
import { type ApiClient, assertNoGaps } from '../helpers/fires.ts';
import { readAllFires } from './content.ts';
import { assertResponse } from './format-2-content.ts';
import { apiClientOf, isReady, READY_MS_MAX, type ReleasedData } from './unpack.ts';

export interface KilledLoad {
  /** The results that the servers had acknowledged, by run ID. */
  readonly results: Readonly<Record<string, number>>;
  /** The first scheduled time of the job `tick`, which is due every second. */
  readonly first_tick: string;
  readonly killed_at: string;
}

export async function startServers(released: ReleasedData, natsUrl: string): Promise<readonly DevNode[]> {
  const servers = await released.start(natsUrl);
  for (const server of servers) await until('a server is ready', () => isReady(server), READY_MS_MAX);
  await until('all servers take work', async () => {
    const { items } = await apiClientOf(servers[0] as DevNode).call('GET', '/v1/members');
    return items.filter(({ statusText }) => statusText === 'alive').length === servers.length || undefined;
  });
  return servers;
}

export async function assertResults({ results }: KilledLoad, api: ApiClient): Promise<void> {
  for (const [id, result] of Object.entries(results))
    await assertResponse(api, `/v1/runs/${id}`, { state: 'succeeded', executions: [{ result }] });
}

/** Checks that each scheduled time until the kill has exactly one outcome. */
export async function assertTicks(load: KilledLoad, api: ApiClient): Promise<void> {
  const killedMs = Date.parse(load.killed_at);
  const fires = await until('the times around the kill have an outcome', async () => {
    const all = (await readAllFires(api, '/v1/jobs/tick')).toReversed();
    const early = all.filter(({ first, scheduled_at: at = first }) => Date.parse(String(at)) <= killedMs + 1_000);
    return early.some(({ outcome }) => outcome === 'open') || early.length === all.length ? undefined : early;
  });
  assertNoGaps(fires, Date.parse(load.first_tick), killedMs);
}
