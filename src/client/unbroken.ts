import { CodedError } from '../base/errors.ts';
import type { Client, ClientCall, ClientEvent } from './client.ts';
import type { Patience } from './patience.ts';

interface Following {
  readonly client: Pick<Client, 'events'>;
  readonly patience: Patience;
  /** Also retry failures before the first event. By default they are thrown. */
  readonly isSure?: boolean;
}

/** Yields each event of a stream once, reconnecting and resuming if the connection drops or the server stops. */
export async function* unbroken(
  { client, patience, isSure = false }: Following,
  call: ClientCall,
): AsyncGenerator<ClientEvent> {
  let from = '';
  let hasBegun = false;
  for (;;) {
    let failure: unknown = new CodedError('no-leader', 'the server stops: ask another one');
    try {
      const place = from === '' || call.operation !== 'logs' ? {} : { from };
      for await (const event of client.events({ ...call, query: { ...call.query, ...place } })) {
        if (event.id !== '') from = event.id;
        // Every connection starts with a `run` event; yield only the first.
        const isKnown = hasBegun && event.text.startsWith('{"type":"run"');
        hasBegun = true;
        patience.heard();
        if (!isKnown) yield event;
        if (event.text.startsWith('{"type":"end"')) return;
      }
    } catch (cause) {
      if (!hasBegun && !isSure) throw cause;
      failure = cause;
    }
    await patience.wait(failure);
  }
}
