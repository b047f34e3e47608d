/**
 * Each response carries a `place` token that identifies the worker's lease, and the worker sends it back. After a
 * takeover, the previous server may have handed out attempts that the worker has not reported yet. Once all of that
 * server's responses have expired, the token is marked as settled. A request with a settled token lists every attempt
 * that the worker has started, so the remaining ones can be reassigned.
 */

/** The server that hosts a worker, and the incarnation number of the lease, which grows with each takeover. */
export interface WorkerLocation {
  readonly server: string;
  readonly boot: number;
}

export const SETTLED = '.settled';

export function encodeLocation({ server, boot }: WorkerLocation): string {
  return `${server}.${boot}`;
}

export function parseLocation(text: string | null): WorkerLocation | null {
  const [, server, boot] = /^([0-9a-z]{1,64})\.([0-9]{1,15})(?:\.|$)/.exec(text ?? '') ?? [];
  return server === undefined ? null : { server, boot: Number(boot) };
}
