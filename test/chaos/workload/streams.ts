/** Each team's JetStream streams, and the account of their messages: each ran once, or is in a recorded range. */

import { type ConsumerInfo, type JetStreamManager, jetstreamManager } from '@nats-io/jetstream';
import type { StreamRanges } from '../../../src/api/streams/schemas.ts';
import type { Random } from '../../../src/base/random.ts';
import { chance } from '../../sim/draw.ts';
import type { Item, Ledger } from '../checks/ledger.ts';
import { STALL_MS_MAX, until } from '../cluster/wait.ts';
import type { Api } from './api.ts';
import { publish } from './submit.ts';
import type { Team, World } from './team.ts';

const RETENTIONS = ['limits', 'interest', 'workqueue'] as const;

/** Consecutive values of `turn` give all retention policies. */
export async function addStreams(world: World, name: string, turn: number, random: Random): Promise<void> {
  const { streams } = await managerOf(world);
  const retention = RETENTIONS[turn % RETENTIONS.length] ?? 'limits';
  const isSmall = chance(random, 0.3);
  await streams.add({ name, subjects: [`${name}.stream.>`], retention, max_msgs: isSmall ? 8 : -1 });
  await streams.add({ name: `${name}-spare`, subjects: [`${name}.spare.>`] });
  world.coverage.add('retentions', retention);
}

export function sourceOf({ options: { name } }: Team, word = 'orders'): object {
  return { nats_stream: name, nats_subjects: [`${name}.stream.${word}`] };
}

export async function consumerOf(
  { world, options }: Team,
  stream: string = options.name,
): Promise<ConsumerInfo | undefined> {
  return (await (await managerOf(world)).consumers.list(stream).next())[0];
}

/** An operator's edit in NATS, which must not cost a message its payload. */
export async function setHeadersOnly(team: Team, isOn: boolean): Promise<void> {
  const { consumers } = await managerOf(team.world);
  await until(`the consumer of ${team.options.name} is edited`, async () => {
    const consumer = await consumerOf(team);
    return Boolean(consumer && (await consumers.update(consumer.stream_name, consumer.name, { headers_only: isOn })));
  });
}

/** Waits until the stream has been read, runs its ranges, and marks the messages that cannot be brought back. */
export async function accountForStream(team: Team): Promise<void> {
  const { world, options, published, acknowledged } = team;
  const path = `/v1/jobs/${team.job('stream')}/ranges`;
  await until(
    `the filter of ${options.name} is correct`,
    async () => (await consumerOf(team))?.config.filter_subject === `${options.name}.stream.orders`,
  );
  // Once this message is acknowledged, all earlier ones have an outcome.
  await publish(team, {});
  await until(`the stream ${options.name} has been read`, async () => {
    const consumer = await consumerOf(team);
    const unread = consumer && consumer.num_pending + consumer.num_ack_pending;
    return unread === 0 || `(${unread} messages)`;
  });
  let ranges = await rangesOf(world.admin, team);
  // An unknown range may repeat messages.
  for (const { first, last, state, reason } of ranges)
    if (state === 'open' && reason !== 'unknown') await team.write(`POST ${path}/run?range=${first}-${last}`, []);
  await until(`the ranges of ${options.name} have run`, async () => {
    ranges = await rangesOf(world.admin, team);
    return ranges.every(({ state }) => state !== 'running');
  });
  const { config } = await (await managerOf(world)).streams.info(options.name);
  const isLossy = config.retention === 'interest' || config.max_msgs > 0;
  const lost = ranges.filter(({ reason }) => isLossy || reason === 'unknown');
  for (const [sequence, item] of published)
    if (!acknowledged.has(sequence) && includes(lost, sequence)) item.isInRange = true;
  for (const { first, last, state, reason } of lost) {
    if (state !== 'gone') continue;
    world.coverage.add('ranges', reason);
    await team.write(`POST ${path}/dismiss?range=${first}-${last}`, []);
  }
}

/** The messages published after the backup that the restored cluster has neither run nor recorded. */
export async function unaccountedMessages(admin: Api, team: Team, ledger: Ledger, backupMs: number): Promise<Item[]> {
  const ranges = await rangesOf(admin, team);
  const delivered = new Set(ledger.deliveries.map(({ tag }) => tag));
  return [...team.published]
    .filter(([sequence, { tag, sentMs }]) => sentMs > backupMs && !delivered.has(tag) && !includes(ranges, sequence))
    .map(([, item]) => item);
}

export async function rangesOf(api: Api, team: Team): Promise<StreamRanges['items']> {
  const { items } = await api.read<StreamRanges>(`/v1/jobs/${team.job('stream')}/ranges`);
  return items.filter(({ stream }) => stream === team.options.name);
}

function includes(ranges: StreamRanges['items'], sequence: number): boolean {
  return ranges.some(({ first, last }) => first <= sequence && sequence <= last);
}

function managerOf(world: World): Promise<JetStreamManager> {
  return jetstreamManager(world.jetStream, { timeout: STALL_MS_MAX });
}
