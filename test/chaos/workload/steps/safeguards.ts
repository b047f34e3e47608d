/** Steps whose requests could do harm by accident, and so need an explicit option or are refused. */

import { KNOWN_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import { pick } from '../../../sim/draw.ts';
import { type Response, untilAccepted } from '../api.ts';
import type { Team } from '../team.ts';
import { edit } from './administration.ts';
import type { Steps } from './step.ts';

interface JobJson {
  readonly modified_index: number;
  readonly paused: { readonly until: string | null } | null;
}

export const SAFEGUARD_STEPS: Steps = {
  'longer-pause': safeguard('longer-pauses', async (team, name) => {
    const path = `/v1/jobs/${name}`;
    await team.require(`POST ${path}/pause`, edit(name));
    for (const replace of [false, true]) {
      await team.require(`POST ${path}/pause?until=1h&replace=${replace}`, edit(name));
      const { paused } = await team.options.operator.read<JobJson>(path);
      team.compare('effect', `the end of the pause of ${name}`, typeof paused?.until === 'string', replace);
    }
  }),
  'unknown-field': safeguard('unknown-fields', async (team, name) => {
    const { operator } = team.options;
    const path = `/v1/jobs/${name}`;
    const observe = async (): Promise<unknown[]> => {
      const { modified_index, paused } = await operator.read<JobJson>(path);
      return [modified_index, paused, await operator.read(`${path}/runs`)];
    };
    const before = await observe();
    const requests: readonly (readonly [route: string, body?: object])[] = [
      [`DELETE ${path}?dry_run=true`],
      [`POST ${path}/pause?untill=1h`],
      [`POST ${path}/run?wait=false`, { dealy: '1h' }],
      ['POST /v1/jobs', { ...jobOf(team, name), time_zone: 'Asia/Tokyo' }],
    ];
    for (const [route, body] of requests) expectStatus(team, route, await team.send(operator, route, [], body), 400);
    team.compare('refusal', `${name} after requests with unknown fields`, await observe(), before);
  }),
  'used-secret': safeguard('used-secrets', async (team, name) => {
    const { admin } = team.world;
    const path = `/v1/secrets/${name}`;
    const send = (route: string, body?: object) => team.send(admin, route, [], body);
    const isStored = async () => (await admin.read<{ name: string }[]>('/v1/secrets')).some((one) => one.name === name);
    const value = pick(team.random, ['1', '12345']);
    expectStatus(team, `PUT ${path}`, await send(`PUT ${path}`, { value }), 400);
    team.compare('refusal', `the short secret ${name}`, await isStored(), false);
    await admin.require(`PUT ${path}?unmasked=true`, { value });
    await save(team, name, '', { env: { PIN: `\${secret:${name}}` } });
    expectStatus(team, `DELETE ${path}`, await send(`DELETE ${path}`), 409);
    team.compare('refusal', `the used secret ${name}`, await isStored(), true);
    const { outcome } = await send(`DELETE ${path}?force=true`);
    if (outcome === 'accepted') team.compare('effect', `the deleted secret ${name}`, await isStored(), false);
  }),
  'stream-position': safeguard('stream-positions', async (team, name) => {
    const { admin } = team.world;
    // Disabled, because the stream does not exist.
    const fields = { disabled: true, nats_stream: `${team.options.name}-unread` };
    const isKept = async () =>
      (await admin.read<{ kept_position: boolean }>(`/v1/jobs/${name}/restores`)).kept_position;
    await save(team, name, `?stream_position=42@${Date.now()}`, fields);
    team.compare('effect', `the restored position of ${name}`, await isKept(), true);
    await team.send(admin, `DELETE /v1/jobs/${name}`, edit(name));
    await save(team, name, '', fields);
    team.compare('effect', `the position of the recreated ${name}`, await isKept(), true);
  }),
};

/** Runs the action on a job of its own. The previous release has no such safeguards, so it waits for the upgrade. */
function safeguard(check: string, action: (team: Team, name: string) => Promise<void>): Steps[string] {
  return {
    level: KNOWN_LEVEL,
    checks: [check],
    async run(team) {
      const { hasOldNodes, level, coverage } = team.world;
      if (hasOldNodes || level < KNOWN_LEVEL) return;
      const name = team.job(String(team.nextSerial()));
      await team.require('POST /v1/jobs', edit(name), jobOf(team, name));
      await action(team, name);
      await team.send(team.world.admin, `DELETE /v1/jobs/${name}`, edit(name));
      coverage.add('checked', check);
    },
  };
}

/** As an admin, because the team's token covers neither the secret nor the stream. */
async function save(team: Team, name: string, query: string, fields: object): Promise<void> {
  const route = `POST /v1/jobs${query}`;
  await untilAccepted(route, () => team.send(team.world.admin, route, edit(name), { ...jobOf(team, name), ...fields }));
}

function jobOf(team: Team, name: string): object {
  return { name, schedule: '@manually', command: 'true', metadata: { team: team.options.name } };
}

/** Backpressure may refuse a request before it is validated. */
function expectStatus(team: Team, route: string, { status }: Response, expected: number): void {
  if (![429, 507].includes(status)) team.compare('refusal', `the status of ${route}`, status, expected);
}
