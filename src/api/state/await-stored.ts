/** Queries to the state actor, which applies the Raft log, so that reads do not return outdated data. */

import type { ActorRef } from '../../actors/actor.ts';
import { askPromise } from '../../actors/ask.ts';
import { type Clock, pauseOn } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobAnswer, StoredAnswer } from '../../scheduler/storage/flusher.ts';
import type { StateMessage } from '../../scheduler/storage/state-actor.ts';
import type { DiskReader } from './disk-reader.ts';

const READ_MS = 5_000;
const POLL_MS = 5;

/** Waits until everything this server has applied is on disk, and returns that index. Throws on timeout. */
export async function awaitStored(
  state: ActorRef<StateMessage, StoredAnswer>,
  reader: DiskReader,
  clock: Clock,
  isLinearizable: boolean,
): Promise<number> {
  const outcome = await askPromise(state, { type: 'await-stored', isLinearizable }, READ_MS);
  if (outcome.type === 'answer') return awaitReplaced(reader, clock, indexOf(outcome.answer));
  // Reading the disk now could return older data than this server has already served.
  const { code, message } = outcome;
  throw new CodedError(code, `this server has not yet written its applied changes to disk: try again (${message})`);
}

/** Reads a job from the state machine without waiting for a flush. A linearizable read sees all acknowledged writes. */
export async function readJob(
  state: ActorRef<StateMessage, StoredAnswer>,
  name: string,
  isLinearizable: boolean,
): Promise<JobAnswer> {
  const outcome = await askPromise(state, { type: 'read-job', name, isLinearizable }, READ_MS);
  if (outcome.type !== 'answer') throw new CodedError(outcome.code, `could not read job ${name}: try again`);
  return outcome.answer.type === 'job' ? outcome.answer : refuse(outcome.answer);
}

/**
 * Waits until the reader shows `index`. After a snapshot is installed, it briefly still shows the old state, which may
 * be empty. A server that has no state yet waits too, rather than report that nothing exists.
 */
async function awaitReplaced(reader: DiskReader, clock: Clock, index: number): Promise<number> {
  const least = Math.max(1, index);
  for (let waitedMs = 0; (reader.get(keys.meta)?.appliedIndex ?? 0) < least; waitedMs += POLL_MS) {
    if (waitedMs >= READ_MS)
      throw new CodedError('deadline', 'the state was replaced and cannot be read yet: try again');
    await pauseOn(clock, POLL_MS);
  }
  return index;
}

function indexOf(answer: StoredAnswer): number {
  return answer.type === 'stored' ? answer.index : refuse(answer);
}

function refuse(answer: StoredAnswer): never {
  if (answer.type !== 'unreadable') throw new Error(`unexpected response from the state actor: ${answer.type}`);
  const why = answer.code === 'overloaded' ? 'too many pending reads' : 'no leader confirms it';
  throw new CodedError(answer.code, `cannot confirm the latest state (${why}): try again in a moment`);
}
