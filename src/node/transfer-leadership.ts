import { askPromise } from '../actors/ask.ts';
import type { Consensus } from './consensus.ts';

/** Returns the new leader, or null if the transfer failed. */
export async function transferLeadership(raft: Consensus['raft'], timeoutMs: number): Promise<string | null> {
  const outcome = await askPromise(raft, { type: 'transfer' }, timeoutMs);
  return outcome.type === 'answer' && outcome.answer.type === 'transferred' ? outcome.answer.leader : null;
}
