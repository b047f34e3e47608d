/** Bounds how many reads that visit every job are in progress at once. */

import { CodedError } from '../../base/errors.ts';

const READS_MAX = 16;

/** The result runs a read, or throws `overloaded`. `what` is the plural noun for these reads. */
export function readLimit(what: string): <Result>(read: () => Promise<Result>) => Promise<Result> {
  let reads = 0;
  return async (read) => {
    if (reads >= READS_MAX)
      throw new CodedError('overloaded', `this server is already computing ${reads} ${what}: try again`);
    reads += 1;
    try {
      return await read();
    } finally {
      reads -= 1;
    }
  };
}
