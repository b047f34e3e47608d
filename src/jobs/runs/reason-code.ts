/**
 * Classifies why an attempt ended. Decisions use the code, because the reason's text is for people, and job code can
 * choose it. An attempt without a reason has no code.
 */
import { REASON_CODES, type ReasonCode } from '../execution.ts';
import { codeOfText } from '../stored-wording.ts';

interface Reasoned {
  /** The outcome as reported or stored. */
  readonly outcome: string | null;
  readonly reason: string;
  readonly reasonCode?: unknown;
}

/**
 * Returns the code of a result that may have been stored without one: in an outbox, by a shell host, or in a row from
 * before level 11.
 */
export function reasonCodeOf({ outcome, reason, reasonCode }: Reasoned): ReasonCode | undefined {
  if (reason === '') return undefined;
  return REASON_CODES.find((known) => known === reasonCode) ?? codeOfText(outcome, reason);
}

export function withReasonCode<Ended extends Reasoned>(ended: Ended): Ended & { readonly reasonCode?: ReasonCode } {
  const reasonCode = reasonCodeOf(ended);
  return (reasonCode === ended.reasonCode ? ended : { ...ended, reasonCode }) as Ended & { reasonCode?: ReasonCode };
}
