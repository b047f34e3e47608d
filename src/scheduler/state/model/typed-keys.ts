import { type ClusterLevel, hasFeature } from './feature-level.ts';
import { keys } from './row-keys.ts';
import type { RowLookup } from './state-row.ts';

/** Whether deduplication and schedule keys belong to their run type. Works for the state and for rows on disk. */
export function hasTypedKeys(source: RowLookup & { readonly meta?: ClusterLevel }): boolean {
  const meta = source.meta ?? source.get(keys.meta);
  return meta !== undefined && hasFeature({ meta }, 'typed-keys');
}
