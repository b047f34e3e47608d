/**
 * Resolves the host names of NATS servers. A failing DNS lookup can take many seconds and the lookup thread pool is
 * small, so repeated dials could starve other lookups. Each name therefore has at most one lookup in flight, and a
 * result that arrives too late for its dial is cached for the next ones.
 */
import dns from 'node:dns';
import { reserveName } from '../../base/dns/reserved-names.ts';
import { DIAL_MS } from './nats-endpoint.ts';

interface Lookup {
  readonly found: Promise<string[]>;
  /** A dial has timed out waiting for this lookup. */
  isLate: boolean;
}

/** Shorter than the library's timeout, whose error does not name the cause. */
const LOOKUP_MS = DIAL_MS - 100;
const KEEP_MS = 30_000;
const lookups = new Map<string, Lookup>();

/** Rejects after `LOOKUP_MS`. */
export async function resolveHost(name: string): Promise<string[]> {
  const lookup = lookups.get(name) ?? startLookup(name);
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => {
      lookup.isLate = true;
      reject(new Error(`the DNS lookup of ${name} timed out`));
    }, LOOKUP_MS);
  });
  try {
    return await Promise.race([lookup.found, timeout]);
  } finally {
    clearTimeout(timer);
  }
}

function startLookup(name: string): Lookup {
  reserveName(name);
  const lookup: Lookup = { found: addressesOf(name), isLate: false };
  lookups.set(name, lookup);
  const forget = (): void => void lookups.delete(name);
  const end = (): void => (lookup.isLate ? void setTimeout(forget, KEEP_MS).unref() : forget());
  lookup.found.then(end, end);
  return lookup;
}

function addressesOf(name: string): Promise<string[]> {
  return new Promise((resolve, reject) =>
    dns.lookup(name, { all: true }, (error, found) =>
      error ? reject(error) : resolve(found.map(({ address }) => address)),
    ),
  );
}
