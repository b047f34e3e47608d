/** Calls and replaces `dns.lookup`. Replacing it also covers libraries that have no option for a resolver. */
import dns, { type LookupOptions } from 'node:dns';
import { isIP } from 'node:net';
import { promisify } from 'node:util';
import type { Answer, Resolve } from './lookup-queue.ts';

const { lookup } = dns;

export const resolveHere: Resolve = ({ name, options }, answered) => {
  const fail = (error: Error): void => answered({ error: { ...error, message: error.message } });
  try {
    lookup(name, { ...options, all: true }, (error, addresses) => (error ? fail(error) : answered({ addresses })));
  } catch (error) {
    process.nextTick(fail, error);
  }
};

/** Sends this thread's lookups to `resolve`. */
export function replaceLookup(resolve: Resolve): void {
  // A proxy keeps the hidden properties that `promisify` reads.
  dns.lookup = new Proxy(lookup, {
    apply(_lookup, _self, args: unknown[]): unknown {
      const [name, given, callback] = typeof args[1] === 'function' ? [args[0], {}, args[1]] : args;
      if (typeof name !== 'string' || name === '' || isIP(name) !== 0 || typeof callback !== 'function')
        return Reflect.apply(lookup, dns, args);
      const wanted = (typeof given === 'number' ? { family: given } : (given ?? {})) as LookupOptions;
      const { all = false, family, hints, verbatim } = wanted;
      const { order = verbatim === undefined ? dns.getDefaultResultOrder() : undefined } = wanted;
      // The promise keeps the caller's asynchronous context, and the tick keeps its exceptions out of the promise.
      void new Promise<Answer>((answered) =>
        resolve({ name, options: { family, hints, verbatim, order } }, answered),
      ).then((answer) => process.nextTick(callback, ...argumentsOf(answer, all)));
      return {};
    },
  });
  dns.promises.lookup = promisify(dns.lookup);
}

/** Copies the answer, because several callers share it and may change it. */
function argumentsOf(answer: Answer, isAll: boolean): readonly unknown[] {
  if ('error' in answer) return [Object.assign(new Error(answer.error.message), answer.error)];
  const [first] = answer.addresses;
  return isAll ? [null, answer.addresses.map((address) => ({ ...address }))] : [null, first?.address, first?.family];
}
