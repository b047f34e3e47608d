/** Selects the errors in the log of the built-in `nats-server` that an operator should see. */
import { ACCOUNT_PREFIX } from './token-accounts.ts';

/**
 * The node itself reports unreachable peers, a joining agent disconnects once it has seen the CA, and the accounts of tokens
 * are meant to be unknown to other servers.
 */
const EXPECTED_ERROR = new RegExp(
  `^Error trying to connect to route|TLS handshake error: EOF|Unknown account "${ACCOUNT_PREFIX}`,
);
/** A reload checks the credentials of all clients, and so refuses those that have not sent theirs yet. */
const UNFINISHED_LOGIN = /cid:\d+ - authentication error( - \w+ "")?$/;

/** Returns a function that takes each line of one process. */
export function readServerLog(onError: (error: string) => void): (line: string) => void {
  let isReloading = false;
  return (line) => {
    const [, level, text = ''] = /\[(INF|ERR|FTL)\] (.*)/.exec(line) ?? [];
    // Each changed option is logged before the clients are checked, and "Reloaded server configuration" afterwards.
    if (text.startsWith('Reloaded')) isReloading = text.startsWith('Reloaded:');
    if (level === undefined || level === 'INF' || EXPECTED_ERROR.test(text)) return;
    if (!(isReloading && UNFINISHED_LOGIN.test(text))) onError(text);
  };
}
