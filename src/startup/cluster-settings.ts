/** How a server's own configuration relates to the cluster's stored settings. */
import { PUBLIC_DEFAULTS } from '../jobs/fields/defaults-field.ts';
import { formatDuration } from '../jobs/schedule/time/duration.ts';
import { type ClusterSettings, hasDefaultTargets } from '../scheduler/state/model/settings.ts';
import type { ServerSettings } from './settings/read-settings.ts';

type SharedSettings = Pick<
  ClusterSettings,
  'defaultZone' | 'defaultTargets' | 'keepFiresMs' | 'defaults' | 'isAllExplicit'
>;
type OwnSettings = SharedSettings & Pick<ServerSettings, 'given'>;

/** The settings that a new cluster stores. */
export function firstSettings({ defaultZone, defaultTargets, keepFiresMs, given }: OwnSettings): SharedSettings {
  return {
    defaultZone,
    // Unless it is set, each job stores its own `targets`, so that a later change does not move existing jobs.
    defaultTargets: given.has('default-targets') ? defaultTargets : 'all',
    keepFiresMs,
    defaults: PUBLIC_DEFAULTS,
    ...(defaultTargets === 'all' && given.has('default-targets') && { isAllExplicit: true }),
  };
}

/** `tz` is the environment variable `TZ`. */
export function clusterSettingWarnings(settings: OwnSettings, stored: SharedSettings, tz = ''): readonly string[] {
  const rows = [
    ['default-zone', settings.defaultZone, stored.defaultZone],
    [
      'default-targets',
      String(settings.defaultTargets),
      hasDefaultTargets(stored) ? String(stored.defaultTargets) : '1',
    ],
    ['keep-fires', formatDuration(settings.keepFiresMs), formatDuration(stored.keepFiresMs)],
  ] as const;
  const warnings = rows
    .filter(([name, own, cluster]) => settings.given.has(name) && own !== cluster)
    .map(
      ([name, own, cluster]) =>
        `--${name} ${own} differs from the cluster's ${cluster} and changes nothing: carillon cluster set --${name} ${own} changes it`,
    );
  const zone = zoneOf(tz);
  if (settings.given.has('default-zone') || ['', 'UTC', zoneOf(stored.defaultZone)].includes(zone)) return warnings;
  return [
    ...warnings,
    `TZ=${zone} does not apply to schedules, which use the cluster's default time zone ${stored.defaultZone}: set a job's timezone, or run carillon cluster set --default-zone ${zone}`,
  ];
}

/** Returns an empty string if `TZ` is a path without a zone name, such as `:/etc/localtime`. */
function zoneOf(tz: string): string {
  const name = tz.trim().replace(/^:?(?:.*\/zoneinfo\/|\/.*)?/, '');
  return /^(?:Etc\/)?(?:UTC|GMT)0?$/i.test(name) ? 'UTC' : name;
}
