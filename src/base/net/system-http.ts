import type * as Http from 'node:http';
import type * as Https from 'node:https';

/** Importing `node:http` would also load `fetch`, which costs 16 MB and 50 ms of CPU time on Node 26. */
export const http: typeof Http = process.getBuiltinModule('node:http');

/** Loads TLS on first use. */
export function https(): typeof Https {
  return process.getBuiltinModule('node:https');
}
