/** Creates the teams: their tokens, limits, streams, jobs and applications. */

import { randomUUID } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Random } from '../../../src/base/random.ts';
import { chance, pick } from '../../sim/draw.ts';
import { Application, type Language } from '../applications/application.ts';
import { emptyLedger } from '../checks/ledger.ts';
import type { ChaosCluster } from '../cluster/chaos-cluster.ts';
import { ADMIN_TOKEN } from '../cluster/http.ts';
import { connectTo } from '../cluster/nats-group.ts';
import { untilNewestLevel } from '../cluster/upgrade.ts';
import { until } from '../cluster/wait.ts';
import { Api, untilAccepted } from './api.ts';
import { Coverage } from './coverage.ts';
import { watchForLeaks } from './isolation.ts';
import { drawJobs, QUEUES, WORKER_JOBS } from './jobs.ts';
import { LASTING } from './reads.ts';
import { LONG_DELAY } from './resources.ts';
import { drawSizes } from './steps/producers.ts';
import { untilFinished } from './steps/repairs.ts';
import { addStreams, consumerOf } from './streams.ts';
import { submit } from './submit.ts';
import { Team, type World } from './team.ts';
import { PAYLOAD_BYTES_MAX } from './texts.ts';
import { Witness } from './witness.ts';

export async function createWorld(
  cluster: ChaosCluster,
  fields: Pick<World, 'build' | 'directory' | 'hasOldNodes' | 'rollbackBuild' | 'level'>,
): Promise<World> {
  const coverage = new Coverage();
  const ledger = emptyLedger();
  const admin = new Api({
    servers: cluster.servers,
    nats: await connectTo(cluster.nats.url),
    token: ADMIN_TOKEN,
    coverage,
  });
  await untilNewestLevel(admin, cluster.servers[0]?.build ?? fields.build);
  const outsiders = [
    await createToken(admin, { role: 'viewer' }),
    await createToken(new Api({ ...admin.options, onResponse: watchForLeaks('other', ledger) }), {
      role: 'operator',
      jobs: ['other-*'],
    }),
  ];
  await admin.require(`PUT /v1/calendars/${LASTING}`, { closed: ['sat-sun'] });
  await admin.require(`PUT /v1/secrets/${LASTING}`, { value: randomUUID() });
  const jetStream = await connectTo(cluster.jetStream.url);
  const witness = await Witness.start(ledger.deliveries, cluster.network.hubHost);
  await writeFile(join(fields.directory, 'functions/witness.mjs'), witness.module);
  return { ...fields, admin, outsiders, jetStream, ledger, coverage, submissions: [], witness };
}

export async function createTeam(
  world: World,
  name: Language,
  urls: readonly string[],
  random: Random,
  turn: number,
): Promise<Team> {
  const { admin, witness, build, directory } = world;
  const scope = { labels: { team: name }, subjects: [`${name}.>`] };
  const watched = new Api({ ...admin.options, onResponse: watchForLeaks(name, world.ledger) });
  const operator = await createToken(watched, { role: 'operator', ...scope });
  const runner = await createToken(watched, {
    role: 'runner',
    ...scope,
    ...(chance(random, 0.25) && { max_waiting: 60 }),
  });
  await admin.require(
    `PUT /v1/limits/${name}?units=${pick(random, [1, 3])}&rate=${pick(random, ['none', '20/second'])}`,
  );
  await addStreams(world, name, turn, random);
  const jobs = drawJobs(random, name, witness.command);
  for (const [role, fields] of Object.entries(jobs)) await operator.require(`PUT /v1/queues/${name}-${role}`, fields);
  const schedules = [{ key: LASTING, schedule: '@every 2400h', payload: `${name}#0` }];
  await operator.require(`PUT /v1/queues/${name}-shell/schedules`, { schedules });
  const application = await Application.start({
    language: name,
    build,
    directory,
    urls: chance(random, 0.15) ? [pick(random, urls)] : urls,
    token: runner.options.token,
    witness: witness.url,
    slots: pick(random, [1, 2, 8]),
    queues: WORKER_JOBS.map((role) => `${name}-${role}`),
  });
  const team = new Team(world, { name, jobs, operator, runner, application }, random);
  watchAcknowledgements(team);
  if (name === 'typescript') await addLargestRun(team);
  await addBystanders(team);
  // Until then, a stream with interest retention keeps nothing.
  await until(`the stream ${name} has a consumer`, async () => (await consumerOf(team)) !== undefined);
  await team.observe();
  return team;
}

/** Gives each queue a delayed run and a failure, which a write that is too wide would hit. */
export async function addBystanders(team: Team): Promise<void> {
  for (const role of QUEUES) {
    const route = pick(team.random, ['run', 'enqueue', 'batch'] as const);
    await submit(team, role, route, [{ ...drawSizes(team, 0.3), options: { delay: LONG_DELAY } }]);
    await submit(team, role, 'run', [{ ...drawSizes(team, 0.5), failures: 3 }]);
  }
}

/** The consumer's `ack_floor` is no substitute, because it also advances past discarded messages. */
function watchAcknowledgements({ world, options, acknowledged, published }: Team): void {
  // The subject continues with the consumer, the delivery count and the stream sequence.
  world.jetStream.subscribe(`$JS.ACK.${options.name}.>`, {
    callback(error, message) {
      if (error !== null) throw error;
      if (!/^\+(ACK|TERM)/.test(message.string())) return;
      const sequence = Number(message.subject.split('.')[5]);
      acknowledged.add(sequence);
      if (published.has(sequence)) world.coverage.add('checked', 'stream-acks');
    },
  });
}

/** Its result has to outlast every fault. */
async function addLargestRun(team: Team): Promise<void> {
  const shape = { fill: 'noise', bytes: PAYLOAD_BYTES_MAX, isEscaped: true };
  const [item] = await submit(team, 'shell', 'run', [{ payload: shape, result: shape, failures: 0 }]);
  if (item?.run === undefined) throw new Error(`the largest payload was refused: ${item?.detail}`);
  await untilFinished(team, item.run);
}

/** A token is shown only once, so a lost response needs a new name. */
async function createToken(admin: Api, fields: object): Promise<Api> {
  const { body } = await untilAccepted('a new token', async () => {
    const response = await admin.send<{ token: string }>(`POST /v1/tokens/t-${randomUUID().slice(0, 8)}`, fields);
    return response.isCertain ? response : { ...response, outcome: 'unknown' };
  });
  return admin.as(body.token);
}
