/** Validates a step of a single-job restore. Its runs become rows, so no unknown or mistyped field may pass. */

import { CodedError } from '../../base/errors.ts';
import { schemaMismatches } from '../../base/json/schema-mismatches.ts';
import {
  bool,
  decimal,
  integer,
  listOf,
  mapOf,
  object,
  oneOf,
  optional,
  orNull,
  type Shape,
  text,
  word,
} from '../../base/json/shape.ts';
import { keepRawResult } from '../../executors/result-limits.ts';
import { ATTEMPT_OUTCOMES, REASON_CODES } from '../../jobs/execution.ts';
import { MISS_REASONS, SKIP_REASONS } from '../../jobs/fire.ts';
import { CAUSE, RUN_STATE_NAMES, type RunOverrides } from '../../jobs/run.ts';
import { CHECKPOINT_BYTES_MAX } from '../../jobs/runs/checkpoint.ts';
import { PRIORITY_MAX, type RunOptions } from '../../jobs/runs/enqueue-options.ts';
import { ATTRIBUTE_NAMES, mapAttributes } from '../../jobs/runs/run-attributes.ts';
import { isRunType } from '../../jobs/runs/run-type.ts';
import type { StreamCursor } from '../../jobs/runs/stream-cursor.ts';
import type { StreamLedger, StreamSource } from '../../jobs/runs/stream-ledger.ts';
import { RANGE_REASONS, RANGE_STATES, type StreamRange } from '../../jobs/runs/stream-ranges.ts';
import type { StagedPart } from '../../scheduler/state/model/intent.ts';
import { RESTORED_RUNS_MAX, type RestoredRun, type RestoreRuns } from '../../scheduler/state/model/job-restore.ts';
import { isDaysText, type KeptStatistics } from '../../scheduler/state/model/statistics-rows.ts';
import type { ParentRunEnd } from '../../scheduler/state/model/status-row.ts';

export type RunsStep = Omit<RestoreRuns, 'type' | 'name'>;
export type JobRestoreStep = { readonly restore: RunsStep } | { readonly part: Omit<StagedPart, 'name'> };

const SOURCE_LENGTH_MAX = 64;
/** The start of the year 9999. */
const TIME_MS_MAX = 253_370_764_800_000;
const PAYLOAD_ID = /^[\w-]{1,64}$/;

export function readJobRestoreStep(body: unknown): JobRestoreStep {
  const { schema } = 'part' in Object(body) ? object({ part: PART }) : object({ restore: STEP });
  const problem = schemaMismatches(schema, body, 'body')[0] ?? whyOutOfRange(body as JobRestoreStep);
  if (problem !== undefined) throw new CodedError('invalid', problem);
  return body as JobRestoreStep;
}

function whyOutOfRange(step: JobRestoreStep): string | undefined {
  if ('part' in step) return PAYLOAD_ID.test(step.part.id) ? undefined : 'the payload ID is invalid';
  const { source, position, runs, startedRuns = 0, statistics } = step.restore;
  if (source.length > SOURCE_LENGTH_MAX || position < 0 || startedRuns < 0) return 'the source or a count is invalid';
  if (
    statistics &&
    !(isDaysText(statistics.days) && statistics.begin.atMs >= 0 && statistics.begin.atMs <= TIME_MS_MAX)
  )
    return 'the statistics are invalid';
  if (runs.length > RESTORED_RUNS_MAX) return `a step has at most ${RESTORED_RUNS_MAX} runs`;
  if (runs.length > 1 && runs.some(({ reusesPayload }) => reusesPayload))
    return 'a run that reuses a payload needs its own step';
  for (const {
    dueMs,
    reservedMs,
    scheduledAtMs,
    priority = 0,
    change: overrides,
    checkpoint,
    attempt,
    options,
  } of runs) {
    const invalid = ATTRIBUTE_NAMES.find((name) => options?.[name] !== undefined && !isRunType(options[name]));
    if (invalid !== undefined) return `a ${invalid} is invalid`;
    const times = [dueMs, reservedMs, scheduledAtMs, attempt?.assignedMs, attempt?.startedMs, attempt?.finishedMs];
    if (times.some((ms) => ms && (ms < 0 || ms > TIME_MS_MAX))) return 'a time is out of range';
    if (priority < 0 || priority > PRIORITY_MAX) return 'a priority is out of range';
    if (checkpoint !== undefined && keepRawResult(checkpoint, CHECKPOINT_BYTES_MAX).result !== checkpoint)
      return `a checkpoint must be compact JSON of at most ${CHECKPOINT_BYTES_MAX} bytes`;
    if (overrides?.storedPayload?.upload && (runs.length > 1 || !PAYLOAD_ID.test(overrides.storedPayload.id)))
      return 'a run with an upload needs its own step and a valid payload ID';
  }
  return undefined;
}

/** The compiler requires every field of the type, so that a new one cannot make a restore fail. */
function shapeOf<Type>(fields: Record<keyof Type, Shape>): Shape {
  return object(fields);
}

const [TEXT, INTEGER, NUMBER, TEXTS] = [text(), integer(), decimal(), listOf(text())];
const INPUT = oneOf(TEXT, NUMBER, bool());

const OVERRIDES = shapeOf<RunOverrides>({
  executor: optional(TEXT),
  executorConfig: optional(orNull(mapOf(TEXT))),
  tags: optional(orNull(mapOf(TEXT))),
  targets: optional(orNull(oneOf(word(['all']), INTEGER))),
  payload: optional(TEXT),
  hasReferences: optional(bool()),
  payloadInputs: optional(mapOf(orNull(INPUT))),
  inputValues: optional(mapOf(INPUT)),
  acceptedFor: optional(TEXT),
  scope: optional(TEXT),
  isByOperator: optional(bool()),
  node: optional(TEXT),
  event: optional(TEXT),
  storedPayload: optional(
    object({
      id: TEXT,
      bytes: INTEGER,
      count: optional(INTEGER),
      upload: optional(object({ staged: INTEGER, last: TEXT })),
    }),
  ),
});

const ATTEMPT = shapeOf<Required<RestoredRun>['attempt']>({
  ...{ node: TEXT, nodeName: TEXT, assignedMs: NUMBER, startedMs: orNull(NUMBER), finishedMs: orNull(NUMBER) },
  ...{ state: word(ATTEMPT_OUTCOMES), reason: TEXT, reasonCode: optional(word(REASON_CODES)) },
  ...{ exitCode: orNull(INTEGER), signal: orNull(TEXT), outputTail: TEXT, outputBytes: INTEGER },
});

const PARENT = shapeOf<ParentRunEnd>({
  ...{ job: TEXT, run: TEXT, state: word(RUN_STATE_NAMES), atMs: NUMBER },
  ...{ workflow: optional(TEXT), branch: optional(TEXT), via: optional(TEXTS), forMs: optional(NUMBER) },
});

const BATCH = shapeOf<Required<RestoredRun>['afterBatch']>({
  ...{ id: TEXT, job: TEXT, runs: INTEGER },
  ...{ succeeded: INTEGER, failed: INTEGER, cancelled: INTEGER, missed: INTEGER, refused: INTEGER },
});

const RETRY = shapeOf<Required<RunOptions>['retry']>({
  ...{ delayMs: optional(NUMBER), factor: optional(NUMBER), maxDelayMs: optional(NUMBER), jitter: optional(NUMBER) },
  on: optional(listOf(word(['failed', 'timed-out', 'lost']))),
  node: optional(word(['same', 'other', 'any'])),
});

const RUN = shapeOf<RestoredRun>({
  phase: word(['waiting', 'delayed', 'failed', 'partially-failed', 'missed']),
  cause: word([CAUSE.hand, CAUSE.event, CAUSE.backfill]),
  original: optional(TEXT),
  isSettled: optional(bool()),
  reusesPayload: optional(bool()),
  dueMs: NUMBER,
  scheduledAtMs: orNull(INTEGER),
  change: optional(OVERRIDES),
  options: optional(
    shapeOf<RunOptions>({
      timeoutMs: optional(NUMBER),
      retries: optional(INTEGER),
      headers: optional(mapOf(TEXT)),
      ...mapAttributes(() => optional(TEXT)),
      retry: optional(RETRY),
      startWithinMs: optional(NUMBER),
      expiresInMs: optional(NUMBER),
    }),
  ),
  expiryFromMs: optional(NUMBER),
  priority: optional(INTEGER),
  key: optional(TEXT),
  reservedMs: optional(NUMBER),
  line: optional(TEXT),
  schedule: optional(TEXT),
  parents: optional(listOf(PARENT)),
  afterBatch: optional(BATCH),
  reason: optional(word(['', ...MISS_REASONS, ...SKIP_REASONS])),
  checkpoint: optional(TEXT),
  checkpointMayHaveSecret: optional(bool()),
  attempt: optional(ATTEMPT),
});

const POSITION = { sequence: INTEGER, storedMs: NUMBER };
const CURSOR = shapeOf<StreamCursor>({ stream: TEXT, ...POSITION, accepted: optional(object(POSITION)) });

const SOURCE = shapeOf<StreamSource>({
  ...{ stream: TEXT, subjects: TEXTS, filterFrom: INTEGER, initialLast: INTEGER, restoredMs: NUMBER },
  unknownUntilMs: optional(NUMBER),
  unprotected: optional(object({ last: INTEGER, reason: word(RANGE_REASONS) })),
  isInherited: optional(bool()),
  observed: optional(object({ streamCreatedMs: NUMBER, inactiveMs: NUMBER, warnings: TEXTS })),
});

const RANGE = shapeOf<StreamRange>({
  ...{ stream: TEXT, subjects: TEXTS, except: TEXTS, first: INTEGER, last: INTEGER, storedMs: NUMBER },
  ...{ reason: word(RANGE_REASONS), state: word(RANGE_STATES), recordedMs: NUMBER },
});

const LEDGER = shapeOf<StreamLedger>({
  ...{ revision: INTEGER, requests: INTEGER, source: SOURCE, ranges: listOf(RANGE) },
  earlier: listOf(object({ source: SOURCE, cursor: CURSOR })),
});

const STEP = shapeOf<RunsStep>({
  ...{ uid: TEXT, source: TEXT, backupIndex: INTEGER, backupMs: NUMBER, reachesDeletion: bool(), isMerged: bool() },
  ...{ position: INTEGER, runs: listOf(RUN), isLast: optional(bool()) },
  knownRetries: optional(INTEGER),
  hasLatestPayloads: optional(bool()),
  startedRuns: optional(INTEGER),
  statistics: optional(
    shapeOf<KeptStatistics>({
      begin: object({ atMs: NUMBER, reason: word(['created', 'upgrade', 'limit']) }),
      days: TEXT,
    }),
  ),
  stream: optional(object({ cursor: CURSOR, ledger: orNull(LEDGER) })),
});

const PART = object({ id: TEXT, index: INTEGER, data: TEXT });
