/** Lets the threads of a pool share the `LookupQueue` of their process's main thread. */
import { syncBuiltinESMExports } from 'node:module';
import { BroadcastChannel, threadId } from 'node:worker_threads';
import type { Answer, Query, Resolve } from './lookup-queue.ts';
import { replaceLookup } from './system-lookup.ts';

const QUERIES = 'carillon-lookups';

export function serveLookups(resolve: Resolve): void {
  listen<[string, Query]>(QUERIES, ([replyTo, query]) => resolve(query, (answer) => post(replyTo, answer))).unref();
}

export function forwardLookups(): void {
  let count = 0;
  replaceLookup((query, answered) => {
    count += 1;
    const replies = listen<Answer>(`${QUERIES}-${threadId}-${count}`, (answer) => {
      replies.close();
      answered(answer);
    });
    post(QUERIES, [replies.name, query]);
  });
  // For functions that import `lookup` by name.
  syncBuiltinESMExports();
}

function listen<Message>(name: string, receive: (message: Message) => void): BroadcastChannel {
  const channel = new BroadcastChannel(name);
  channel.onmessage = (event) => receive((event as { readonly data: Message }).data);
  return channel;
}

/** An open channel would collect the messages of all other threads. */
function post(name: string, message: unknown): void {
  const channel = new BroadcastChannel(name);
  channel.postMessage(message);
  channel.close();
}
