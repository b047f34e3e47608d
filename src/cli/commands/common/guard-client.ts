import type { Client, ClientCall } from '../../../client/client.ts';

/** Returns a client that sends each request only once `guard` has resolved. */
export function guardClient(client: Client, guard: (call: ClientCall) => Promise<void>): Client {
  const guarded: Pick<Client, 'call' | 'download' | 'events'> = {
    call: (call) => guard(call).then(() => client.call(call)),
    download: (call) => guard(call).then(() => client.download(call)),
    async *events(call) {
      await guard(call);
      yield* client.events(call);
    },
  };
  // A copy would freeze the client's getters.
  return Object.setPrototypeOf(guarded, client);
}
