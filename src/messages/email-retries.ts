/**
 * Avoids duplicate emails from slow SMTP servers. A server may take minutes to accept an email, and delivers it even if
 * the client has stopped waiting (RFC 5321, section 4.5.3.2). So an attempt that times out leaves its email in flight,
 * and the next attempt waits for the same response instead of sending a copy.
 */
import { once } from 'node:events';
import { lruSet } from '../base/lru-map.ts';
import type { SendMail } from './system-smtp.ts';

/** Each email uses its own connection, and many servers limit connections per client. */
const IN_FLIGHT_MAX = 20;
/** Bounded, because after a change of leader no retry will claim the entries. */
const ACCEPTED_MAX = 1_000;
/** Ten minutes for the message data and five for the commands before it. */
const MAIL_MS = 15 * 60_000;

export function deduplicateRetries(sendMail: SendMail): SendMail {
  const inFlight = new Map<string, Promise<void>>();
  /** Emails that were accepted while no attempt was waiting. */
  const accepted = new Map<string, true>();

  return async (server, mail, signal) => {
    signal.throwIfAborted();
    const key = `${mail.id} ${mail.to}`;
    if (accepted.delete(key)) return;
    if (!inFlight.has(key)) {
      if (inFlight.size >= IN_FLIGHT_MAX) throw new Error('the mail server has not answered other mails yet');
      const answered = sendMail(server, mail, AbortSignal.timeout(MAIL_MS));
      inFlight.set(
        key,
        answered.finally(() => inFlight.delete(key)),
      );
    }
    const answer = inFlight.get(key) as Promise<void>;
    const end = once(signal, 'abort').then(() => {
      answer.then(
        () => lruSet(accepted, key, true, ACCEPTED_MAX),
        () => {},
      );
      throw signal.reason;
    });
    await Promise.race([answer, end]);
  };
}
