/** The cluster settings that decide a job's defaults. */
import type { SETTINGS } from '../../src/api/cluster/schemas.ts';
import type { ValueOf } from '../../src/base/json/shape.ts';
import { useApi } from './queries.ts';

export type Settings = ValueOf<typeof SETTINGS>;

export function useSettings(): Settings | undefined {
  return useApi<Settings>('/v1/settings').data?.body;
}

/** Whether `default-targets` replaces the default of one node. */
export function hasDefaultTargets(settings: Settings): boolean {
  return settings.default_targets !== 1;
}
