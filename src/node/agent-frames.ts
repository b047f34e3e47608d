/**
 * Delivers the frames of agents that have an identity instead of the cluster key. NATS has authenticated the sender.
 * Such an agent may report only on itself, and only on the attempts assigned to it.
 */

import { decodeFrame } from '../cluster/transport/json-frame.ts';
import type { Arrival } from '../cluster/transport/transport.ts';
import { readAgentOutput, readAgentReport } from '../executors/untrusted-messages.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import { findAttempt } from '../scheduler/state/model/run-lookup.ts';
import type { Consensus } from './consensus.ts';
import type { Work } from './work.ts';

export interface AgentFrameTargets {
  readonly consensus: Pick<Consensus, 'scheduler' | 'state'> | null;
  readonly work: Pick<Work, 'output'> | null;
}

/** Returns false if the agent may not send this frame. */
export function routeAgentFrame(
  { consensus, work }: AgentFrameTargets,
  { channel, from, fromBoot, body }: Arrival,
): boolean {
  const fields = Object(decodeFrame(body));
  if (channel === 'exec') {
    const message = readAgentOutput(fields);
    if (message !== undefined) work?.output?.send({ type: 'from-agent', node: from, message });
    return message !== undefined;
  }
  // A revoked agent has no identity, so its reports stop counting even before NATS disconnects it.
  const agent = consensus?.state.get(keys.agent(from));
  const report = agent && readAgentReport(fields, agent, fromBoot);
  if (consensus === null || report === undefined) return false;
  // `apply` checks the reporter too, but a foreign result must not take the place of the real one on its way there.
  const isOwn = (execution: string): boolean =>
    ((findAttempt(consensus.state, execution)?.row ?? consensus.state.get(keys.open(execution)))?.node ?? from) ===
    from;
  if (report.type === 'finish' && !report.finishes.every(({ execution }) => isOwn(execution))) return false;
  if (report.type === 'result-part' && !isOwn(report.part.execution)) return false;
  consensus.scheduler.send({ type: 'from-node', message: report });
  return true;
}
