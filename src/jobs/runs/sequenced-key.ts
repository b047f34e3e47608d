/**
 * Idempotency keys of a producer that has one `enqueue` request in flight. Sending the next number confirms the previous
 * response, so the cluster stores one response per producer instead of one per request.
 */
const FORM = /^carillon-seq:([0-9a-f-]{36}):([1-9][0-9]{0,14})$/;

export interface SequencedKey {
  readonly producer: string;
  readonly sequence: number;
}

export function writeSequencedKey({ producer, sequence }: SequencedKey): string {
  return `carillon-seq:${producer}:${sequence}`;
}

/** Returns undefined for any other key. */
export function readSequencedKey(key: string): SequencedKey | undefined {
  const found = FORM.exec(key);
  return found === null ? undefined : { producer: found[1] as string, sequence: Number(found[2]) };
}
