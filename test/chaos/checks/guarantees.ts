/** Defines which responses must be linearizable. The rest need only satisfy session guarantees. */
import type { Operation } from '../../linearizability/history.ts';

/** The documented exit codes for a storage failure while running (7) and at startup (6). */
const STORAGE_EXIT_CODES = [7, 6] as const;

/** Requests a linearizable read. Servers that do not support it ignore it. */
export const LINEARIZABLE_QUERY = 'consistent=true';

/**
 * `session`: reads use the queried server's local state. `linearizable`: reads see every write that any server has
 * acknowledged.
 */
const READS: 'session' | 'linearizable' = 'linearizable';

/**
 * How a delete of a missing job is decided. `local`: from the state of a possibly deposed leader, which can miss
 * acknowledged writes. `linearizable`: through the log.
 */
const NOT_FOUND: 'local' | 'linearizable' = 'linearizable';

/** The exit statuses allowed after a storage failure. */
export const STORAGE_EXITS: ReadonlySet<number | NodeJS.Signals | null> = new Set(STORAGE_EXIT_CODES);

/** The client that does the final reads on the idle cluster, when all servers must agree regardless of `READS`. */
export const FINAL_READER = 'judge';

/** The excluded operations change no state, so omitting them cannot create a violation. */
export function mustBeLinearizable({ action, client, result }: Operation): boolean {
  if (action.type === 'get') return client === FINAL_READER || isLinearizable(READS);
  return !(result?.type === 'deleted' && !result.wasThere) || isLinearizable(NOT_FOUND);
}

function isLinearizable(guarantee: string): boolean {
  return guarantee === 'linearizable';
}
