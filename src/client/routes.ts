import { OPERATIONS, type OperationName } from '../api/operation-table.ts';

/** HTTP routes by operation. `scripts/bundle.mjs` inlines them, because the operations table is slow to load. */
export const ROUTES = Object.fromEntries<readonly string[]>(
  Object.entries(OPERATIONS).map(([name, { http }]) => [name, http]),
) as Readonly<Record<OperationName, readonly string[]>>;
