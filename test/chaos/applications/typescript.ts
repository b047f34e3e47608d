/** A producer and worker on the TypeScript library; `application.ts` describes the protocol. */

import { pathToFileURL } from 'node:url';
import type * as Library from '../../../src/client/connect.ts';
import { onLines } from '../../clients/lines.ts';
import type { LibraryCall } from './application.ts';
import { handlerFor } from './handler.ts';

const [witness = '', slots, ...queues] = process.argv.slice(2);
const { createClient }: typeof Library = await import(pathToFileURL(process.env['LIBRARY'] ?? '').href);
const carillon = createClient(undefined, { note: console.error });

onLines(process.stdin, (line) => {
  const { queue: name, payloads, concurrency_key: key } = JSON.parse(line) as LibraryCall;
  const queue = carillon.getQueue(name);
  const outcomes = payloads.map((payload) =>
    queue.enqueue(payload, key === '' ? {} : { concurrency_key: key }).then(
      (id) => ({ id }),
      (error) => ({ code: error.code, error: String(error) }),
    ),
  );
  void Promise.all(outcomes).then((list) => console.log(JSON.stringify(list)));
});
process.stdin.on('end', () => process.exit());
const pool = queues.map((queue) => ({ queue, handler: handlerFor(witness), weight: 1 }));
await carillon.workMany(pool, { slots: Number(slots) }).ended;
