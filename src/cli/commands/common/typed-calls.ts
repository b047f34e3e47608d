/** Types that carry an operation's name from a request to its response, so that the body can be typed. */
import type { ClientCall, ClientOperation, ClientReply } from '../../../client/client.ts';

/** The client's `SendRequest`, typed by operation. Each is assignable to the other. */
export type Ask = <Name extends ClientOperation>(call: Call<Name>, subject?: string) => Promise<Reply<Name>>;

export interface Call<Name extends ClientOperation> extends ClientCall {
  readonly operation: Name;
}

declare const OPERATION: unique symbol;

/** A raw response, which `--json` prints unchanged. `answerOf` and `itemsOf` parse it. */
export interface Reply<Name extends ClientOperation> extends ClientReply {
  /** Exists only at compile time. */
  readonly [OPERATION]?: Name;
}
