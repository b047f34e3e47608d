/**
 * Generates every kind of write request (an `Intent`). The tables' types derive from the product's types, so a new
 * intent, run option, pause, setting or record does not compile until it has a generator here, and is then covered by
 * every seed.
 */

import type { Feature } from '../../../src/base/features.ts';
import { type Random, randomInteger } from '../../../src/base/random.ts';
import { ATTENTION_KINDS } from '../../../src/jobs/attention.ts';
import type { RunOverrides } from '../../../src/jobs/run.ts';
import { type EnqueueOptions, ON_SAME_KEY } from '../../../src/jobs/runs/enqueue-options.ts';
import { PURGED_KINDS } from '../../../src/jobs/runs/queue-purge.ts';
import type { RetryPolicy } from '../../../src/jobs/runs/retry.ts';
import { jobNamed } from '../../../src/scheduler/state/core/apply-context.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import { hasFeature } from '../../../src/scheduler/state/model/feature-level.ts';
import type {
  CheckedVersion,
  ImportedResults,
  Intent,
  VersionCondition,
} from '../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { historyEntry } from '../../../src/scheduler/state/model/run-history.ts';
import { type ClusterSettings, DEFAULT_CLUSTER_SETTINGS } from '../../../src/scheduler/state/model/settings.ts';
import { findWorkflow, stepsOf } from '../../../src/scheduler/state/model/workflow-views.ts';
import { openRunsOf } from '../checks/active-runs.ts';
import { chance, pick } from '../draw.ts';
import { drawAgentChange } from './agent-draws.ts';
import { drawBackfillChange, drawBackfillInputs } from './backfill-draws.ts';
import { drawBulkAction } from './bulk-action-draws.ts';
import { CHECKPOINT_DRAWS } from './checkpoint-draws.ts';
import type { JobDrawContext } from './job-draw-types.ts';
import { drawJob, drawName, drawTags, drawZone, LIMITS, TEAMS } from './job-draws.ts';
import { RUN_KEYS } from './job-field-draws.ts';
import { NOTIFICATION_DRAWS } from './notification-draws.ts';
import { drawPause } from './pause-draws.ts';
import { drawPromotion } from './promotion-draws.ts';
import { RUN_TYPES } from './queue-draws.ts';
import { RANGE_DRAWS } from './range-draws.ts';
import { drawWorkflow } from './recent-workflow.ts';
import { drawRecord } from './record-draws.ts';
import { RESTORE_DRAWS } from './restore-draws.ts';
import { drawScheduleBackfill, drawSchedules, drawUnschedule } from './schedule-draws.ts';
import { drawStepMark } from './step-mark-draws.ts';
import { drawStreamPosition } from './stream-readers.ts';
import { UPLOAD_DRAWS } from './upload-draws.ts';

export interface DrawContext extends JobDrawContext {
  /** Names of all nodes. */
  readonly nodes: readonly string[];
}

interface Draw<Drawn> {
  /** The gate that it needs. */
  readonly feature?: Feature;
  /** Returns undefined if no such request is possible now. */
  readonly draw: (context: DrawContext) => Drawn | undefined;
}

type Typed<Union extends { readonly type: string }, Type> = Union & { readonly type: Type };
export type IntentDraws = {
  readonly [Type in Intent['type']]: Draw<Typed<Intent, Type>> & { readonly weight: number };
};

const LIST_MAX = 8;
const PAST_MS_MAX = 120_000;
const DAY_MS = 86_400_000;

const INTENTS: IntentDraws = {
  'put-job': {
    weight: 30,
    draw: (context) => {
      const { random, state } = context;
      const job = drawJob(context);
      return {
        type: 'put-job',
        job,
        runOnCreate: chance(random, 0.1),
        ...drawVersionCondition(random, state, job.name),
        ...(chance(random, 0.3) && { isByOperator: true }),
        ...drawStreamPosition(context, job),
      };
    },
  },
  /** Like saving job files: existing and new jobs in any order, with some duplicates. */
  'put-jobs': {
    weight: 15,
    draw: (context) => {
      const { random } = context;
      const names = ['listed-one', 'listed-two'];
      const jobs = Array.from({ length: randomInteger(random, 1, LIST_MAX) }, () => ({
        job: chance(random, 0.2) ? drawJob(context, pick(random, names)) : drawJob(context),
        runOnCreate: chance(random, 0.1),
        ...(chance(random, 0.3) && { isByOperator: true as const }),
      }));
      return { type: 'put-jobs', jobs };
    },
  },
  'delete-job': { weight: 6, draw: ({ random }) => ({ type: 'delete-job', name: drawName(random) }) },
  'toggle-job': {
    weight: 9,
    draw: ({ random }) => {
      const targetState = chance(random, 0.5) ? { disabled: chance(random, 0.5) } : {};
      return { type: 'toggle-job', name: drawName(random), ...targetState };
    },
  },
  'run-job': {
    weight: 24,
    draw: (context) => {
      const { random, nowMs } = context;
      const change = chance(random, 0.4) ? { change: drawRunOverrides(context) } : {};
      const isBackfill = chance(random, 0.25);
      const pastMs = Math.floor((nowMs - randomInteger(random, 0, PAST_MS_MAX)) / 1_000) * 1_000;
      const isEvent = !isBackfill && chance(random, 0.3);
      const hasOptions = !isBackfill && !isEvent && chance(random, 0.4);
      const name = drawName(random);
      return {
        type: 'run-job',
        name,
        ...drawVersion(context, name),
        ...change,
        ...(isBackfill ? { scheduledAtMs: pastMs, ...(pastMs % 3_000 === 0 && { isMissingOnly: true }) } : {}),
        ...(isEvent ? { isEvent } : {}),
        ...(hasOptions ? { terms: drawEnqueueOptions(context) } : {}),
      };
    },
  },
  'run-jobs': {
    weight: 4,
    draw: (context) => {
      const { random } = context;
      if (chance(random, 0.5)) {
        // Few request ids, so that events repeat within and across batches.
        const events = Array.from({ length: randomInteger(random, 1, LIST_MAX) }, (_, index) => ({
          requestId: `event ${randomInteger(random, 0, 30)}`,
          bodyHash: chance(random, 0.9) ? 'same' : 'other',
          isCallerKey: index % 3 !== 0,
          ...(chance(random, 0.5) ? { subjectHash: pick(random, ['created', 'paid']) } : {}),
          ...(chance(random, 0.5) ? { change: drawRunOverrides(context) } : {}),
        }));
        return { type: 'run-jobs', name: drawName(random), runs: [], isLast: true, events };
      }
      const runs = Array.from({ length: randomInteger(random, 1, LIST_MAX) }, () => ({
        terms: drawEnqueueOptions(context),
        ...(chance(random, 0.05) ? ({ isBehindRefusal: true } as const) : {}),
      }));
      const name = drawName(random);
      const kind = chance(random, 0.5) ? ({ isUnbatched: true } as const) : {};
      const hasFollowUp = !('isUnbatched' in kind) && chance(random, 0.7);
      const followUpField = hasFollowUp
        ? { followUp: { name: drawName(random), invalidRuns: 0, ...drawSome<object>(context, FOLLOW_UP_FIELDS) } }
        : {};
      const isLast = chance(random, 0.9);
      return { type: 'run-jobs', name, runs, isLast, ...kind, ...followUpField, ...drawVersion(context, name) };
    },
  },
  /** A job's newest active run on this server. It may be pending, or finish before the request arrives. */
  'stop-run': {
    weight: 6,
    draw: ({ random, state }) => {
      const uid = state.get(keys.name(drawName(random)))?.uid;
      const run = uid === undefined ? undefined : openRunsOf(state, uid)[0]?.id;
      return run === undefined ? undefined : { type: 'stop-run', run };
    },
  },
  /** The oldest and newest retained failures, and the newest finished run. */
  'settle-failures': {
    weight: 6,
    draw: ({ random, state }) => {
      const name = drawName(random);
      const uid = state.get(keys.name(name))?.uid;
      const status = uid === undefined ? undefined : state.get(keys.status(uid));
      if (uid === undefined || status === undefined) return undefined;
      const { oldestFailure, newestFailure, finishedNext } = status;
      const failureRows = [oldestFailure, newestFailure].map((number) => state.get(keys.failure(uid, number ?? 0)));
      const runs = [...failureRows, historyEntry(state, uid, Math.max(0, finishedNext - 1))]
        .flatMap((entry) => entry?.run ?? [])
        .filter(() => chance(random, 0.7))
        .map((run) => `${uid}-${run}`);
      // The payload checks assume that a tracked payload does not change between attempts.
      const retrying = openRunsOf(state, uid).find(
        (run) => run.phase === 'retrying' && (run.change ?? run.key) === undefined,
      );
      if (chance(random, 0.3))
        return {
          type: 'settle-failures',
          name,
          action: 'replay',
          runs: retrying === undefined ? runs.slice(-1) : [retrying.id],
          edit: { payload: '"edited"', acceptedFor: 'shell' },
        };
      return {
        type: 'settle-failures',
        name,
        action: pick(random, ['retry', 'discard', 'replay'] as const),
        runs,
        ...(finishedNext % 2 === 0 && { isBulk: true }),
        ...(finishedNext % 3 === 0 && { isAsScheduled: true }),
      };
    },
  },
  'promote-runs': { weight: 5, draw: drawPromotion },
  'act-on-runs': { weight: 8, draw: drawBulkAction },
  'put-schedules': { weight: 6, draw: drawSchedules },
  'backfill-schedules': { weight: 4, draw: drawScheduleBackfill },
  'remove-schedule': { weight: 2, draw: drawUnschedule },
  'drain-node': { weight: 1, draw: ({ random, nodes }) => ({ type: 'drain-node', name: pick(random, nodes) }) },
  'start-backfill': {
    weight: 4,
    draw: ({ random, nowMs }) => {
      const firstMs = Math.floor((nowMs - randomInteger(random, LIST_MAX * 1_000, PAST_MS_MAX)) / 1_000) * 1_000;
      const times = Array.from({ length: randomInteger(random, 1, LIST_MAX) }, (_, offset) => firstMs + offset * 1_000);
      const options = { parallel: randomInteger(random, 1, 3), waitsForWorkflows: chance(random, 0.5) };
      return {
        type: 'start-backfill',
        name: drawName(random),
        times,
        ...options,
        ...(firstMs % 2_000 === 0 && { isMissingOnly: true }),
        ...drawBackfillInputs(random),
      };
    },
  },
  'cancel-backfill': { weight: 2, draw: (context) => drawBackfillChange('cancel-backfill', context) },
  'resume-backfill': { weight: 2, draw: (context) => drawBackfillChange('resume-backfill', context) },
  'undrain-node': { weight: 4, draw: ({ random, nodes }) => ({ type: 'undrain-node', name: pick(random, nodes) }) },
  'set-pause': { weight: 7, draw: drawPause },
  /** An operator acknowledges a job's problem. */
  'take-job': {
    weight: 2,
    draw: ({ random, nowMs }) => {
      const untilMs = chance(random, 0.3) ? null : nowMs + randomInteger(random, 1_000, 60_000);
      const plain = { type: 'take-job', name: drawName(random), untilMs } as const;
      if (chance(random, 0.2)) return { ...plain, isMaintenance: true };
      const problems = ATTENTION_KINDS.filter(() => chance(random, 0.8)).map((kind) => ({ kind, sinceMs: nowMs }));
      return { ...plain, problems, ...(chance(random, 0.7) && { kind: pick(random, ATTENTION_KINDS) }) };
    },
  },
  /** No job is quarantined here, since a contained failure fails the seed: the release must change nothing. */
  'unquarantine-job': { weight: 1, draw: ({ random }) => ({ type: 'unquarantine-job', name: drawName(random) }) },
  'purge-queue': {
    weight: 1,
    draw: ({ random, state }) => ({
      type: 'purge-queue',
      ...(hasFeature(state, 'type-controls') &&
        chance(random, 0.4) && { ofType: { runType: pick(random, RUN_TYPES), runs: 1 } }),
      name: drawName(random),
      only: pick(random, [null, ...PURGED_KINDS]),
      ...(chance(random, 0.3) && { evictsPayloads: true }),
    }),
  },
  'cancel-workflow': {
    weight: 2,
    draw: (context) => {
      const workflow = drawWorkflow(context);
      return workflow === undefined ? undefined : { type: 'cancel-workflow', workflow };
    },
  },
  'retry-workflow': {
    weight: 3,
    draw: (context) => {
      const { random, state } = context;
      const workflow = drawWorkflow(context);
      const row = workflow === undefined ? undefined : findWorkflow(state, workflow);
      if (row === undefined) return undefined;
      const jobs = [drawName(random), ...[...stepsOf(state, row)].map(({ job }) => job)];
      return { type: 'retry-workflow', workflow: row.id, ...(chance(random, 0.6) ? { from: pick(random, jobs) } : {}) };
    },
  },
  'mark-step': { weight: 2, draw: drawStepMark },
  /** Runs continue while their limit is deleted, and count again when it is recreated. */
  'set-limit': {
    weight: 3,
    draw: ({ random }) => {
      const [name, units] = pick(random, Object.entries(LIMITS));
      if (chance(random, 0.2)) return { type: 'set-limit', name, units: null };
      const hasRateLimit = chance(random, 0.4);
      const rate = { count: randomInteger(random, 1, 5), perMs: pick(random, [1_000, 10_000]) };
      return { type: 'set-limit', name, units, ...(hasRateLimit ? { rate } : {}) };
    },
  },
  'set-record': { weight: 8, draw: ({ random, nowMs }) => drawRecord(random, nowMs) },
  /** Drawn only on request (`Workload.changeAgents`), so that the recorded seeds keep their traces. */
  'change-agents': {
    weight: 0,
    draw: ({ random, nowMs, nodes, state }) => ({
      type: 'change-agents',
      ...drawAgentChange(random, nowMs, nodes, state),
    }),
  },
  note: {
    weight: 1,
    draw: ({ random }) => ({
      type: 'note',
      notes: [
        { operation: 'delete', about: drawName(random), isRefused: true, by: { door: 'http', name: 'stranger' } },
      ],
    }),
  },
  ...NOTIFICATION_DRAWS,
  'note-deliveries': {
    weight: 1,
    draw: ({ random, nowMs }) => {
      const delivery = { reason: 'unauthorized', count: 2, firstMs: nowMs, lastMs: nowMs, message: 'wrong' } as const;
      return { type: 'note-deliveries', jobs: [{ name: drawName(random), deliveries: [delivery] }] };
    },
  },
  /** Uploads that are abandoned. */
  ...UPLOAD_DRAWS,
  ...CHECKPOINT_DRAWS,
  ...RANGE_DRAWS,
  ...RESTORE_DRAWS,
  /** Imports counters from another scheduler. */
  'note-results': {
    weight: 3,
    draw: ({ random, nowMs }) => ({
      type: 'note-results',
      results: Array.from({ length: randomInteger(random, 1, 4) }, () => drawResults(random, nowMs)),
    }),
  },
  'forget-runs': { weight: 3, draw: ({ random }) => ({ type: 'forget-runs', name: drawName(random) }) },
  /** Always rejected, because the cluster has had jobs. `restore.ts` restores into new clusters. */
  restore: {
    weight: 0.2,
    draw: ({ state: { meta } }) =>
      meta.namesIndex === 0
        ? undefined
        : { type: 'restore', backup: 'other', step: 'begin', level: meta.featureLevel, version: '' },
  },
  'set-settings': {
    weight: 2,
    draw: ({ random, state }) => {
      const supportedEntries = Object.entries(SETTINGS).filter(([, entry]) => isSupported(state, entry));
      const [name, { draw }] = pick(random, supportedEntries);
      return { type: 'set-settings', settings: { [name]: draw(random) } };
    },
  },
};

const SETTINGS: {
  readonly [Name in keyof Required<ClusterSettings>]: {
    readonly feature?: Feature;
    readonly draw: (random: Random) => ClusterSettings[Name];
  };
} = {
  defaultZone: {
    draw: (random) => (chance(random, 0.5) ? DEFAULT_CLUSTER_SETTINGS.defaultZone : drawZone(random)),
  },
  defaultTargets: { draw: (random) => (chance(random, 0.5) ? 'all' : randomInteger(random, 1, 3)) },
  // The checks remember the fires of a whole seed.
  keepFiresMs: { draw: (random) => randomInteger(random, 30, 400) * DAY_MS },
  pendingRunsMax: { draw: (random) => pick(random, [5, 50, DEFAULT_CLUSTER_SETTINGS.pendingRunsMax]) },
  defaults: { draw: (random) => pick(random, [2026, 2027]) },
  isAllExplicit: { draw: () => true },
  keepAuditMs: { draw: (random) => randomInteger(random, 30, 400) * DAY_MS },
};

/** The job fields that a manual run can override. */
const RUN_OVERRIDES: { readonly [Name in keyof Required<RunOverrides>]: Draw<NonNullable<RunOverrides[Name]>> } = {
  executor: { draw: () => 'shell' },
  executorConfig: { draw: ({ random }) => ({ [pick(random, ['command', 'env'])]: 'A=1' }) },
  tags: { draw: ({ random }) => drawTags(random) ?? {} },
  targets: { draw: ({ random }) => randomInteger(random, 1, 3) },
  node: { draw: ({ random, nodes }) => pick(random, nodes) },
  event: { draw: () => 'push' },
  payload: { draw: ({ random }) => pick(random, ['"text"', '{"a":"secret:x"}']) },
  acceptedFor: { draw: ({ random }) => pick(random, ['shell', 'worker']) },
  inputValues: { draw: ({ random }) => ({ A: randomInteger(random, 1, 3) }) },
  payloadInputs: {
    draw: ({ random }) => ({ A: pick(random, [0, null]) }),
  },
  scope: { draw: ({ random }) => pick(random, TEAMS) },
  isByOperator: { feature: 'corrected-defaults', draw: () => true },
  /** Simulated nodes cannot decrypt secrets. */
  hasReferences: { draw: () => undefined },
  /** `withPayloads` adds it for workers, and `event-senders.ts` sends events to jobs with `gather_payloads`. */
  storedPayload: { draw: () => undefined },
};

/** Enqueue options, such as delay, keys and priority. */
const ENQUEUE_OPTIONS: { readonly [Name in keyof Required<EnqueueOptions>]: Draw<NonNullable<EnqueueOptions[Name]>> } =
  {
    atMs: { draw: ({ random, nowMs }) => nowMs + randomInteger(random, -1_000, 60_000) },
    delayMs: { draw: ({ random }) => randomInteger(random, 0, 30_000) },
    key: { draw: ({ random }) => pick(random, RUN_KEYS) },
    keyForMs: { draw: ({ random }) => randomInteger(random, 1, 60_000) },
    concurrencyKey: { draw: ({ random }) => pick(random, ['customer-1', 'customer-2']) },
    priority: { draw: ({ random }) => randomInteger(random, 0, 9) },
    onSameKey: { draw: ({ random }) => pick(random, ON_SAME_KEY) },
    timeoutMs: { draw: ({ random }) => randomInteger(random, 100, 60_000) },
    retries: { draw: ({ random }) => randomInteger(random, 0, 3) },
    type: { draw: ({ random }) => pick(random, ['resize', 'mail:send']) },
    startWithinMs: { draw: ({ random }) => randomInteger(random, 1, pick(random, [500, 20_000])) },
    expiresInMs: {
      feature: 'run-expiry',
      draw: ({ random }) => randomInteger(random, 1, pick(random, [2_000, 20_000])),
    },
    retry: {
      draw: ({ random }) =>
        pick<Partial<RetryPolicy>>(random, [
          { on: ['lost'] },
          { on: ['failed'], node: 'any' },
          { delayMs: 500, jitter: 1 },
        ]),
    },
    headers: {
      draw: ({ random }) =>
        pick<Record<string, string>>(random, [
          ...TEAMS.map((tenant) => ({ tenant })),
          { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01` },
        ]),
    },
  };

export const INTENT_TYPES = Object.keys(INTENTS) as readonly Intent['type'][];

export const drawAgentIntent = INTENTS['change-agents'].draw;

export function drawIntent(context: DrawContext): Intent | undefined {
  const supportedEntries = Object.values(INTENTS).filter((entry) => isSupported(context.state, entry));
  let remainingWeight = context.random() * supportedEntries.reduce((sum, { weight }) => sum + weight, 0);
  for (const { weight, draw } of supportedEntries) {
    remainingWeight -= weight;
    if (remainingWeight < 0) return draw(context);
  }
  return undefined;
}

function isSupported(state: State, { feature }: { readonly feature?: Feature }): boolean {
  return feature === undefined || hasFeature(state, feature);
}

function drawRunOverrides(context: DrawContext): RunOverrides {
  return drawSome(context, RUN_OVERRIDES);
}

const { atMs: _at, delayMs: _delay, key: _key, keyForMs: _for, onSameKey: _same, ...FOLLOW_UP_TERMS } = ENQUEUE_OPTIONS;

const FOLLOW_UP_FIELDS: Readonly<Record<string, Draw<unknown>>> = {
  terms: { draw: (context) => drawSome(context, FOLLOW_UP_TERMS) },
  needsSuccess: { draw: () => true },
};

function drawEnqueueOptions(context: DrawContext): EnqueueOptions {
  const { keyForMs, ...enqueueOptions }: EnqueueOptions = drawSome(context, ENQUEUE_OPTIONS);
  return enqueueOptions.key === undefined || keyForMs === undefined ? enqueueOptions : { ...enqueueOptions, keyForMs };
}

function drawSome<Drawn>(context: DrawContext, table: Readonly<Record<string, Draw<unknown>>>): Drawn {
  const { random, state } = context;
  const supportedEntries = Object.entries(table).filter(([, entry]) => isSupported(state, entry));
  const chosen = supportedEntries.filter(() => chance(random, 0.4));
  return Object.fromEntries(chosen.map(([name, { draw }]) => [name, draw(context)])) as Drawn;
}

/** Some clients send the job version that they read, which is often still current. */
function drawVersionCondition(random: Random, state: State, name: string): VersionCondition {
  if (!chance(random, 0.1)) return {};
  const uid = state.get(keys.name(name))?.uid;
  const row = uid === undefined ? undefined : state.get(keys.job(uid));
  return { expectedIndex: row?.modifiedIndex ?? null };
}

function drawResults(random: Random, nowMs: number): ImportedResults {
  const drawTime = () => (chance(random, 0.3) ? null : nowMs - randomInteger(random, 0, DAY_MS));
  return {
    name: drawName(random),
    successCount: randomInteger(random, 0, 200),
    errorCount: randomInteger(random, 0, 200),
    lastSuccessMs: drawTime(),
    lastErrorMs: drawTime(),
    status: pick(random, ['success', 'failed', 'partially_failed', '']),
  };
}

/** The version that a server has cached, which may be outdated by the time that the request is applied. */
function drawVersion({ random, state }: DrawContext, name: string): CheckedVersion {
  const row = chance(random, 0.5) ? jobNamed(state, name) : undefined;
  return row === undefined ? {} : { checkedIndex: row.modifiedIndex };
}
