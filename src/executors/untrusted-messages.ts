/**
 * Reads the messages of agents that have an identity instead of the cluster key. Servers do not trust such an agent:
 * each message is rebuilt from validated fields, so that it can neither speak for another node nor store a value that
 * would break a reader. A result is corrected rather than dropped, because its agent would resend it forever.
 */

import { DAY_MS } from '../base/time-units.ts';
import type { AgentIdentity } from '../cluster/agents/agent-registry.ts';
import { ATTEMPT_OUTCOMES, type Finish, REASON_CODES } from '../jobs/execution.ts';
import { parseAttemptId } from '../jobs/ids.ts';
import { selectableExecutors } from '../jobs/placement/node-executors.ts';
import { ERROR_LENGTH_MAX } from '../jobs/runs/failure-cause.ts';
import { FINGERPRINT_LENGTH_MAX, hasError } from '../jobs/runs/fingerprint.ts';
import { progressOf } from '../jobs/runs/progress.ts';
import { capRetryDelayMs } from '../jobs/runs/retry.ts';
import {
  type FromNode,
  KEPT_JOBS_PER_HEARTBEAT,
  type NodeFacts,
  type NodeState,
  type OutputChunk,
  type PartResponse,
} from './protocol.ts';
import { INLINE_RESULT_BYTES_MAX, keepRawResult, NO_RESULT } from './result-limits.ts';
import { FINISH_TAIL_BYTES } from './results/finishes.ts';
import { RESULT_PART_LENGTH, RESULT_PARTS_MAX } from './results/result-parts.ts';
import { OUTPUT_BYTES_MAX } from './spec-of-order.ts';
import type { StreamChange } from './streams.ts';

type Fields = Readonly<Record<string, unknown>>;
type Agent = Pick<AgentIdentity, 'node' | 'name' | 'tags'>;

const TEXT_LENGTH_MAX = 300;
const REASON_LENGTH_MAX = 2_000;
const LIST_LENGTH_MAX = 200;
const SLOTS_MAX = 10_000;
/** The end of the year 9999. */
const TIME_MS_MAX = 253_402_300_799_999;

/** Returns undefined for anything but a report about the agent itself. `boot` comes from the envelope. */
export function readAgentReport(message: Fields, agent: Agent, boot: number): FromNode | undefined {
  const { node } = agent;
  if (message['node'] !== node || message['boot'] !== boot) return undefined;
  const session = count(message['session']);
  switch (message['type']) {
    case 'hello':
      return { type: 'hello', ...readFacts(message, agent, boot), ...readState(message) };
    case 'heartbeat': {
      const load = { held: count(message['held']), outbox: count(message['outbox']) };
      const content = message['isContent'] === true ? { isContent: true as const } : {};
      const keptJobs = list(message['keptJobs']).slice(0, KEPT_JOBS_PER_HEARTBEAT).map(printable);
      const kept = keptJobs.length === 0 ? {} : { keptJobs };
      return { type: 'heartbeat', node, boot, session, ...load, ...content, ...kept, ...readState(message) };
    }
    case 'leave':
      return { type: 'leave', node, boot, session };
    case 'result-part': {
      const { execution, index, text: json }: Fields = Object(message['part']);
      if (!isAttemptId(execution)) return undefined;
      const part = { execution, index: count(index, RESULT_PARTS_MAX - 1), text: text(json, RESULT_PART_LENGTH) };
      return { type: 'result-part', node, boot, part };
    }
    case 'finish':
      return {
        type: 'finish',
        node,
        boot,
        finishes: list(message['finishes']).flatMap((one) => readFinish(one, node)),
      };
    default:
      return undefined;
  }
}

/** Returns undefined for anything but output. The caller must check that the agent ran the attempt. */
export function readAgentOutput(message: Fields): OutputChunk | PartResponse | undefined {
  const { type, execution, bytes } = message;
  if (!(bytes instanceof Uint8Array)) return undefined;
  if (type === 'part') return readPart(message, bytes);
  if (type !== 'output' || !isAttemptId(execution) || bytes.length > OUTPUT_BYTES_MAX) return undefined;
  return { type, execution, totalBytes: count(message['totalBytes']), crc: count(message['crc']), bytes };
}

function readFacts(message: Fields, { node, name, tags }: Agent, boot: number): NodeFacts {
  const { machine, outlivedMs } = message;
  const { boot: machineBoot, isNew }: Fields = Object(machine);
  return {
    node,
    boot,
    name,
    isServer: false,
    tags: tags ?? readTags(message['tags']),
    slots: count(message['slots'], SLOTS_MAX),
    version: printable(message['version']),
    knownLevel: count(message['knownLevel']),
    address: printable(message['address']),
    ...(machine === undefined ? {} : { machine: { boot: printable(machineBoot), isNew: isNew === true } }),
    ...(outlivedMs === undefined ? {} : { outlivedMs: count(outlivedMs, DAY_MS) }),
  };
}

function readTags(value: unknown): NodeFacts['tags'] {
  const tags = list(Object.entries(Object(value))) as readonly [string, unknown][];
  return Object.fromEntries(tags.map(([name, given]) => [text(name), text(given)]));
}

function readState({ isDraining, sentAtMs, wallMs, shortage, executors }: Fields): NodeState {
  const { freeBytes, isScarce }: Fields = Object(shortage);
  return {
    isDraining: isDraining === true,
    sentAtMs: typeof sentAtMs === 'number' ? sentAtMs : 0,
    wallMs: count(wallMs, TIME_MS_MAX),
    ...(shortage === undefined ? {} : { shortage: { freeBytes: count(freeBytes), isScarce: isScarce === true } }),
    // An agent that could pose as a worker would receive the inputs and secrets of worker jobs.
    ...(executors === undefined
      ? {}
      : { executors: selectableExecutors({ executors: list(executors).map(printable) }) }),
  };
}

function readFinish(value: unknown, reporter: string): readonly Finish[] {
  const fields: Fields = Object(value);
  const { execution, startedAtMs, exitCode, signal, result, retryInMs, excuse, progress } = fields;
  const { percent, text: activity }: Fields = Object(progress);
  const outcome = ATTEMPT_OUTCOMES.find((known) => known === fields['outcome']);
  if (!isAttemptId(execution) || outcome === undefined) return [];
  const kept = typeof result === 'string' ? keepRawResult(result, INLINE_RESULT_BYTES_MAX) : NO_RESULT;
  const reasonCode = REASON_CODES.find((known) => known === fields['reasonCode']);
  const error = text(fields['error'], ERROR_LENGTH_MAX);
  const fingerprint = text(fields['fingerprint'], FINGERPRINT_LENGTH_MAX);
  const finish: Finish = {
    execution,
    reporter,
    outcome,
    reason: text(fields['reason'], REASON_LENGTH_MAX) || kept.reason,
    ...(reasonCode && { reasonCode }),
    ...(hasError(outcome) && error !== '' && fingerprint !== '' && { error, fingerprint }),
    startedAtMs: startedAtMs === null ? null : count(startedAtMs, TIME_MS_MAX),
    finishedAtMs: count(fields['finishedAtMs'], TIME_MS_MAX),
    exitCode: Number.isSafeInteger(exitCode) ? (exitCode as number) : null,
    signal: signal === null ? null : printable(signal),
    result: kept.result,
    ...(fields['resultParts'] === undefined ? {} : { resultParts: count(fields['resultParts'], RESULT_PARTS_MAX) }),
    ...(retryInMs === undefined ? {} : { retryInMs: retryInMs === null ? null : capRetryDelayMs(count(retryInMs)) }),
    ...(excuse === 'snooze' || excuse === 'shutdown' || excuse === 'shared-loss' ? { excuse } : {}),
    ...(progress === undefined || outcome === 'succeeded' ? {} : { progress: progressOf(percent, activity) }),
    outputTail: text(fields['outputTail'], FINISH_TAIL_BYTES),
    outputBytes: count(fields['outputBytes']),
    storedBytes: count(fields['storedBytes'], OUTPUT_BYTES_MAX),
  };
  return [finish];
}

function readPart(message: Fields, bytes: Uint8Array): PartResponse {
  const { streams, waitsFor, progress } = message;
  const { name, pid }: Fields = Object(waitsFor);
  const { percent, text: activity }: Fields = Object(progress);
  return {
    type: 'part',
    question: count(message['question']),
    isThere: message['isThere'] === true,
    from: count(message['from']),
    bytes,
    writtenBytes: count(message['writtenBytes']),
    ...(Array.isArray(streams) ? { streams: streams.map(readStreamChange) } : {}),
    ...(waitsFor === undefined ? {} : { waitsFor: { name: text(name), pid: pid === null ? null : count(pid) } }),
    ...(progress === undefined ? {} : { progress: progressOf(percent, activity) }),
  };
}

function readStreamChange(value: unknown): StreamChange {
  const [from, stream] = list(value);
  return [count(from), stream === 'out' || stream === 'err' ? stream : 'both'];
}

function isAttemptId(value: unknown): value is string {
  return typeof value === 'string' && value.length <= TEXT_LENGTH_MAX && parseAttemptId(value) !== undefined;
}

function count(value: unknown, max = Number.MAX_SAFE_INTEGER): number {
  return typeof value === 'number' ? Math.min(max, Math.max(0, Math.round(value))) : 0;
}

function text(value: unknown, lengthMax = TEXT_LENGTH_MAX): string {
  return typeof value === 'string' ? value.slice(0, lengthMax) : '';
}

function printable(value: unknown): string {
  return text(value).replace(/[^ -~]/g, '?');
}

function list(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value.slice(0, LIST_LENGTH_MAX) : [];
}
