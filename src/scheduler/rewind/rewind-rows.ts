/** How each kind of row returns from the false future. A step leaves a row's timers and index entries consistent. */

import { isDeepStrictEqual } from 'node:util';
import { countsUntil } from '../../jobs/placement/rate-limit.ts';
import { dayOf } from '../../jobs/statistics.ts';
import { addTimer, removeTimer } from '../state/core/timers.ts';
import { deleteActivity } from '../state/history/activity.ts';
import { keys, type RowOfKind } from '../state/model/row-keys.ts';
import type { KindName } from '../state/model/row-kinds.ts';
import type { MetaRow } from '../state/model/rows.ts';
import type { StateRow } from '../state/model/state-row.ts';
import { timerId } from '../state/model/timer-kinds.ts';
import { timerOf } from '../state/queue/batches.ts';
import { armSchedules } from '../state/stores/schedule-store.ts';
import type { FalseFuture } from './false-future.ts';
import { rewindRun } from './rewind-runs.ts';
import { type Rewinding, rewindJob, rewindQueueSchedule } from './rewind-schedules.ts';
import { rewoundKeptStatistics } from './rewind-statistics.ts';

export interface RowContext extends Rewinding {
  readonly key: string;
  /** '' if no job owns the row. */
  readonly uid: string;
  /** The last part of the key. */
  readonly suffix: string;
}

export type RowStep<Row> = (row: Row, at: RowContext) => void;

interface Rule<Row> {
  /** The changes in addition to `FalseFuture.rewound`. */
  readonly change?: (row: Row, at: RowContext) => Partial<Row> | undefined | false;
  readonly key?: (at: RowContext) => string;
  readonly timer?: (row: Row, at: RowContext) => readonly [id: string, atMs: number | null | undefined];
}

const timestamps = rewrite<StateRow>({});
const partOfRun = rewrite<StateRow>({
  key: ({ key, future }) =>
    key
      .split('/')
      .map((part) => future.renamed(part))
      .join('/'),
});

/** Null: the row has no cluster time, or moves with the row that owns it. */
export const ROW_STEPS: { readonly [Kind in KindName]: RowStep<RowOfKind<Kind>> | null } = {
  job: (row, at) => rewindJob(at, row),
  status: rewrite({
    change: ({ paused, typePauses, taken, takenProblems, told }, { future }) => ({
      paused: paused && future.period(paused),
      typePauses: typePauses?.map((one) => future.period(one)) ?? null,
      taken: taken && future.period(taken),
      takenProblems: takenProblems?.map((one) => future.period(one)) ?? null,
      told: told && { ...future.rewound(told), untilMs: future.deadline(told.untilMs) },
    }),
    timer: (row, { uid }) => [timerId('retention', uid), row.retentionMs],
  }),
  schedule: (row, at) => rewindQueueSchedule(at, at.uid, row),
  schedules: ({ missed, ...row }, at) => {
    if ((missed?.lastMs ?? 0) > at.future.nowMs) at.state.put(at.key, row);
    armSchedules({ ...at, loggedMs: at.future.nowMs }, at.uid, {});
  },
  ...none('name', 'orphans', 'generation', 'due', 'fire', 'check', 'purge', 'schedulesDue', 'scheduleVariants'),

  run: (row, at) => rewindRun(at, at.future, row),
  execution: partOfRun,
  checkpoint: partOfRun,
  payload: partOfRun,
  line: rewrite({
    change: ({ started }, { future }) =>
      started && { started: { ...started, counts: countsUntil(started.counts, started, future.nowMs) } },
    timer: (row, { uid, suffix }) => [timerId('key-turn', uid, suffix), row.timerMs],
  }),
  key: rewrite({
    change: ({ run, ended, untilMs }, { state, future, uid }) =>
      untilMs !== undefined && {
        untilMs: future.deadline(untilMs, (ended ?? state.get(keys.run(uid, run)))?.createdMs),
      },
    timer: (row, { uid, suffix }) => [timerId('key-release', uid, suffix), row.untilMs],
  }),
  open: timestamps,
  payloads: timestamps,
  pinnedPayload: timestamps,
  ...none('pinnedPayloads', 'statistics', 'statisticsOrder'),
  failed: timestamps,
  failure: timestamps,
  errors: timestamps,
  activity: ({ open }, { state, future, uid }) => {
    if (open.some(([firstMs]) => firstMs > future.nowMs)) deleteActivity(state, uid);
  },
  ...none('runs', 'units', 'wait', 'deadline', 'held', 'timers', 'later', 'history', 'activityPage', 'ended', 'page'),

  batch: rewrite({ timer: (row, { suffix }) => [suffix, timerOf(row)] }),
  member: rewrite({ timer: (row, { suffix }) => [suffix, row.ended?.atMs] }),
  backfill: rewrite({
    // The user chose these times.
    change: ({ firstMs, lastMs, active }) => ({ firstMs, lastMs, active }),
    timer: ({ id, timerMs }) => [id, timerMs],
  }),
  backfills: rewrite({}),
  ...none('batchPart', 'backfillPart'),

  workflow: rewrite({ timer: ({ id, timerMs }) => [id, timerMs] }),
  workflowStart: rewrite({ key: (at) => keys.workflowStart(timeOfKey(at), at.suffix) }),
  step: rewrite({
    change: ({ sinceMs, untilMs }, { future }) =>
      untilMs !== undefined && { untilMs: future.deadline(untilMs, sinceMs) },
  }),
  workflows: rewrite({ timer: (row, { uid }) => [timerId('workflow-retention', uid), row.timerMs] }),
  triggers: rewrite({ timer: (row, { uid }) => [timerId('triggers', uid), row.timerMs] }),
  join: rewrite({
    change: ({ arrived, untilMs }, { future }) => ({ untilMs: future.deadline(untilMs, arrived.at(-1)?.atMs) }),
    timer: (row, { uid, suffix }) => [timerId('join', uid, suffix), row.untilMs],
  }),
  endedWorkflow: timestamps,
  trigger: timestamps,

  message: rewrite({ key: (at) => keys.message(timeOfKey(at), Number(at.suffix)) }),
  undelivered: timestamps,
  problems: timestamps,
  incident: timestamps,
  audit: timestamps,
  version: rewrite({
    change: ({ deleted }, { future }) =>
      deleted && {
        deleted: {
          ...future.rewound(deleted),
          ...(deleted.pause && { pause: future.period(deleted.pause) }),
          ...(deleted.typePauses && { typePauses: deleted.typePauses.map((one) => future.period(one)) }),
          ...(deleted.statistics && { statistics: rewoundKeptStatistics(future, deleted.statistics) }),
        },
      },
  }),
  versions: timestamps,
  request: timestamps,
  node: timestamps,
  agent: timestamps,
  secret: timestamps,
  receiver: timestamps,
  dismissal: timestamps,
  calendar: timestamps,
  token: rewrite({
    change: ({ value, modifiedMs }, { future }) =>
      value.expiresMs !== undefined && { value: { ...value, expiresMs: future.deadline(value.expiresMs, modifiedMs) } },
  }),
  joinToken: rewrite({
    change: ({ expiresMs, createdMs }, { future }) =>
      expiresMs !== undefined && { expiresMs: future.deadline(expiresMs, createdMs) },
  }),
  joinTokens: rewrite({
    change: ({ tokens }, { future }) => ({
      tokens: tokens.map(([id, atMs, untilMs]) => [id, Math.min(atMs, future.nowMs), future.deadline(untilMs, atMs)]),
    }),
  }),
  // Sessions refer to the time of a sign-out, which is never compared with a clock.
  ...none('signOut', 'joins', 'agentName', 'agentKey', 'revokedAgents', 'admitted', 'restorePart', 'meta'),
};

export function rewoundMeta(future: FalseFuture, { jumps: _jumps, gaps: _gaps, ...before }: MetaRow): MetaRow {
  const { nowMs } = future;
  const { pauses, limits, restored, statistics } = before;
  const { minute: _minute, ...lists } = before.audit ?? {};
  const audit = Object.fromEntries(Object.entries(lists).map(([list, ends]) => [list, future.rewound(ends)]));
  return {
    ...future.rewound(before),
    loggedMs: nowMs,
    ...(before.audit && { audit }),
    ...(pauses && { pauses: pauses.map((pause) => future.period(pause)) }),
    ...(limits && {
      limits: limits.map((limit) =>
        limit.rate && limit.started ? { ...limit, started: countsUntil(limit.started, limit.rate, nowMs) } : limit,
      ),
    }),
    ...(statistics?.firstDay && {
      statistics: { ...future.rewound(statistics), firstDay: Math.min(statistics.firstDay, dayOf(nowMs)) },
    }),
    ...(restored && { restored: { ...restored, untilMs: Math.min(restored.untilMs, nowMs - 1) } }),
  };
}

function rewrite<Row extends StateRow>({ change, key: keyOf, timer }: Rule<Row>): RowStep<Row> {
  return (before, at) => {
    const row = { ...at.future.rewound(before), ...change?.(before, at) };
    const key = keyOf?.(at) ?? at.key;
    if (key === at.key && isDeepStrictEqual(row, before)) return;
    at.state.delete(at.key);
    at.state.put(key, row);
    if (timer === undefined) return;
    const [[id, fromMs], [, toMs]] = [timer(before, at), timer(row, at)];
    if (typeof fromMs === 'number') removeTimer(at, id, fromMs);
    if (typeof toMs === 'number') addTimer(at, id, toMs);
  };
}

function timeOfKey({ key, future }: RowContext): number {
  return Math.min(Number(key.split('/')[1]), future.nowMs);
}

function none<Kind extends KindName>(...kinds: readonly Kind[]): Record<Kind, null> {
  return Object.fromEntries(kinds.map((kind) => [kind, null])) as Record<Kind, null>;
}
