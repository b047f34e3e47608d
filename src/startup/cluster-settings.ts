/** How a server's own configuration relates to the cluster's stored settings. */
import { LATEST_DEFAULTS, RELEASED_DEFAULTS } from '../jobs/fields/defaults-field.ts';
import { formatDuration } from '../jobs/schedule/time/duration.ts';
import type { ClusterSettings } from '../scheduler/state/model/settings.ts';
import type { ServerSettings } from './settings/read-settings.ts';

type SharedSettings = Pick<
  ClusterSettings,
  'defaultZone' | 'defaultTargets' | 'keepFiresMs' | 'defaults' | 'isAllExplicit'
>;
type OwnSettings = SharedSettings & Pick<ServerSettings, 'given'>;

/** The settings that a new cluster stores. */
export function firstSettings({
  defaultZone,
  defaultTargets,
  keepFiresMs,
  defaults,
  given,
}: OwnSettings): SharedSettings {
  const released = { defaultZone, defaultTargets, keepFiresMs };
  if (defaults !== LATEST_DEFAULTS) return released;
  return {
    ...released,
    defaults,
    ...(defaultTargets === 'all' && given.has('default-targets') && { isAllExplicit: true }),
  };
}

/** The server's own `--defaults` count too, so that restoring an older backup does not expose secrets to payloads. */
export function hasLiteralPayloads(
  { literalPayloads, defaults, given }: Pick<ServerSettings, 'literalPayloads' | 'defaults' | 'given'>,
  storedDefaults: number | undefined,
): boolean {
  if (given.has('literal-payloads')) return literalPayloads;
  return defaults === LATEST_DEFAULTS || storedDefaults === LATEST_DEFAULTS;
}

/** `tz` is the environment variable `TZ`. */
export function clusterSettingWarnings(settings: OwnSettings, stored: SharedSettings, tz = ''): readonly string[] {
  const rows = [
    ['defaults', String(settings.defaults), String(stored.defaults ?? RELEASED_DEFAULTS)],
    ['default-zone', settings.defaultZone, stored.defaultZone],
    ['default-targets', String(settings.defaultTargets), String(stored.defaultTargets)],
    ['keep-fires', formatDuration(settings.keepFiresMs), formatDuration(stored.keepFiresMs)],
  ] as const;
  const warnings = rows
    .filter(([name, own, cluster]) => settings.given.has(name) && own !== cluster)
    .map(
      ([name, own, cluster]) =>
        `--${name} ${own} differs from the cluster's ${cluster} and changes ${name === 'defaults' ? 'no job' : 'nothing'}: carillon cluster set --${name} ${own} changes it`,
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
