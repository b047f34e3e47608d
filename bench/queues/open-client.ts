/** Connects to a queue through the client library that its applications use. */
import { pathToFileURL } from 'node:url';
import * as current from '../../src/client/connect.ts';
import { openBullMq, openJetStream, openPgBoss } from './peers.ts';
import { type Client, DELAY_MS, type Endpoint, type Payload, type Role } from './queue.ts';

export function openClient(endpoint: Endpoint, role: Role = 'producer'): Promise<Client> {
  const open = { carillon: openCarillon, bullmq: openBullMq, 'pg-boss': openPgBoss, jetstream: openJetStream };
  return open[endpoint.kind](endpoint, role);
}

export async function importCarillon(library: Endpoint['library']): Promise<typeof current> {
  return library === undefined ? current : import(pathToFileURL(library).href);
}

async function openCarillon({ urls, library }: Endpoint): Promise<Client> {
  const { connect } = await importCarillon(library);
  const carillon = await connect(urls);
  return {
    async create(name, keptResults) {
      const queue = await carillon.queue(name, keptResults === undefined ? {} : { keep_results: keptResults });
      return {
        submit: (payload) => queue.enqueue(payload),
        submitMany: (payloads, due) => {
          const delay = due === 'now' ? {} : { delay: DELAY_MS };
          return queue.enqueueMany(payloads.map((payload) => ({ payload, ...delay })));
        },
        countResults: async (finished) => finished - (await queue.failures()).dropped_results,
        async status() {
          const { workers, waiting, running, retrying } = await queue.counts();
          return { workers, active: waiting + running + retrying };
        },
      };
    },
    async work(name, handler, slots) {
      // The library may create the signal on demand, so only handlers that take it should pay for it.
      const work: current.Work<Payload> =
        handler.length > 1 ? (payload, { signal }) => handler(payload, signal) : (payload) => handler(payload);
      const worker = carillon.getQueue<Payload>(name).work(work, { slots });
      worker.ended.catch((error: unknown) => {
        process.stderr.write(`a worker stopped: ${error}\n`);
        process.exit(1);
      });
    },
    close: () => carillon.close(),
  };
}
