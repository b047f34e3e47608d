/**
 * Classifies why an attempt ended. Decisions use the code, because the reason's text is for people, and job code can
 * choose it. An attempt without a reason has no code.
 */
import { BLACKOUT, NODE_STOPPED, REASON_CODES, REFUSAL_REASONS, type ReasonCode, SNOOZED } from '../execution.ts';

interface Reasoned {
  /** The outcome as reported or stored. */
  readonly outcome: string | null;
  readonly reason: string;
  readonly reasonCode?: unknown;
}

/**
 * Returns the code of a result that may have been stored without one: in an outbox, by a shell host, or in a row from
 * before level 11. This is the only place that infers a code from a text.
 */
export function reasonCodeOf({ outcome, reason, reasonCode }: Reasoned): ReasonCode | undefined {
  if (reason === '') return undefined;
  return REASON_CODES.find((known) => known === reasonCode) ?? codeOfText(outcome, reason);
}

export function withReasonCode<Ended extends Reasoned>(ended: Ended): Ended & { readonly reasonCode?: ReasonCode } {
  const reasonCode = reasonCodeOf(ended);
  return (reasonCode === ended.reasonCode ? ended : { ...ended, reasonCode }) as Ended & { reasonCode?: ReasonCode };
}

/** These texts are those of stored results, and must not follow later changes of wording. */
function codeOfText(outcome: string | null, reason: string): ReasonCode {
  if (outcome === 'succeeded') return 'other';
  if (outcome === 'refused') return REFUSAL_REASONS.find((known) => known === reason) ?? 'other';
  if (reason === NODE_STOPPED || reason === SNOOZED) return reason;
  if (outcome === 'timed-out') return reason === BLACKOUT ? BLACKOUT : 'time-limit';
  if (outcome === 'lost') return reason === 'restored' ? reason : reason.startsWith('its ') ? 'work-lost' : 'node-lost';
  if (outcome === 'cancelled') return reason === 'the node was silent for too long' ? 'node-lost' : 'other';
  if (/^(?:exit status|signal) /.test(reason)) return 'exit-status';
  if (/^(?:memory limit|out of memory: the kernel ended a process)$/.test(reason)) return 'memory-limit';
  return /^(?:run host died|run host replaced|thread failed)$/.test(reason) ? 'host-failed' : 'other';
}
