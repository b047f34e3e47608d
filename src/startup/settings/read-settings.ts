/**
 * Resolves a node's settings. In order of precedence, each can be a flag (`--http-addr`), an environment variable
 * (`CARILLON_HTTP_ADDR`) or a key in the settings file (`http-addr`). All errors are reported together.
 */

import { availableParallelism, hostname } from 'node:os';
import { isAbsolute, join } from 'node:path';
import { CodedError, type ValidationError } from '../../base/errors.ts';
import { readProxyConfig } from '../../base/net/system-proxy-settings.ts';
import { withMonthHint } from '../../jobs/schedule/time/months.ts';
import type { Zones } from '../../jobs/schedule/time/zone.ts';
import { type NodeCommand, REQUIRED } from './definition.ts';
import { misspelledHolds } from './level-hold.ts';
import { publicName } from './renamed.ts';
import { checkRules } from './rules.ts';
import {
  DATA_DIRECTORY,
  HOST_NAME,
  type HttpAddress,
  type NodeSettings,
  PROCESSORS,
  SETTINGS,
  type SettingName,
  type SettingRow,
  SLOTS_PER_CPU,
  settingsFor,
  variableOf,
} from './table.ts';

/** Settings of `dev` and `server`, which always serve HTTP. */
export interface ServerSettings extends NodeSettings {
  readonly http: HttpAddress;
}

export interface SettingSources {
  readonly flags: Readonly<Record<string, string | readonly string[] | boolean | undefined>>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly file: unknown;
  readonly hostName?: string;
  readonly isRoot?: boolean;
}

/** Throws a `settings` error that lists all invalid settings. */
export function readSettings(node: 'dev' | 'server', given: SettingSources, zones: Zones): ServerSettings;
export function readSettings(node: NodeCommand, given: SettingSources, zones: Zones): NodeSettings;
export function readSettings(node: NodeCommand, given: SettingSources, zones: Zones): NodeSettings {
  const { settings, faults } = checkSettings(node, given, zones);
  if (faults.length > 0) throw settingsError(faults);
  return settings as NodeSettings;
}

/** Returns errors instead of throwing, for callers with further checks. Invalid settings are absent from the result. */
export function checkSettings(
  node: NodeCommand,
  given: SettingSources,
  zones: Zones,
): { readonly settings: Partial<NodeSettings>; readonly faults: readonly ValidationError[] } {
  const faults = unknownKeys(node, given.file);
  const names = new Set<string>();
  const settings: Record<string, unknown> = { ...unusedSettings(node, zones), given: names };
  for (const [name, row, wanted] of settingsFor(node)) {
    const own = explicitValue(name, given) ?? aliasValue(row, given, zones);
    const defaultValue = effectiveDefault(node, row, wanted, given);
    if (own !== undefined) names.add(name);
    const isMissing = own === undefined || (own === '' && defaultValue === REQUIRED);
    const result = isMissing ? readDefault(name, row, defaultValue, given, zones) : readExplicit(name, row, own, zones);
    if (result.fault === undefined) settings[row.key] = result.value;
    else faults.push(result.fault);
  }
  const { http, insecureNoAuth }: Partial<NodeSettings> = settings;
  // An API without authentication may rely on an IPv4 firewall or NAT, so it listens on IPv6 only on request.
  if (insecureNoAuth === true && http?.host === '::' && !names.has('http-addr'))
    settings['http'] = { ...http, host: '0.0.0.0' };
  if (!names.has('nats-role')) settings['natsRole'] = requiresNatsToken(settings) ? null : 'admin';
  if (!names.has('encryption')) settings['encryption'] = hasBuiltInNats(settings) ? 'required' : 'off';
  faults.push(...checkRules(node, settings));
  if (node !== 'agent') faults.push(...misspelledHolds(given.environment));
  const { join: joined = [], natsPeers = [], proxy = '', proxyBypass = '' }: Partial<NodeSettings> = settings;
  faults.push(...readProxyConfig({ proxy, proxyBypass }, given.environment).faults);
  return { settings: { ...settings, natsPeers: joined.length > 0 ? joined : natsPeers }, faults };
}

function hasBuiltInNats({ join: joined = [], natsPeers = [] }: Partial<NodeSettings>): boolean {
  return joined.length + natsPeers.length > 0;
}

/** On the built-in NATS, a request without a token comes from a login with the admin token or the cluster key. */
function requiresNatsToken(settings: Partial<NodeSettings>): boolean {
  return Boolean(settings.ssoFile) || (Boolean(settings.apiTokenFile) && !hasBuiltInNats(settings));
}

function effectiveDefault(
  node: NodeCommand,
  { instead = [], joined }: SettingRow,
  wanted: string,
  given: SettingSources,
): string {
  const isGiven = (name: string): boolean => (explicitValue(name, given) ?? '') !== '';
  if (instead.some(isGiven)) return '';
  // Reject an empty `data-dir`: it may be an unset shell variable, and the default directory would lack the data.
  if (wanted === DATA_DIRECTORY && explicitValue('data-dir', given) === '') return REQUIRED;
  return node === 'server' && joined !== undefined && isGiven('join') ? joined : wanted;
}

export function settingsError(found: readonly ValidationError[]): CodedError {
  const faults = found.map(withMonthHint);
  const lines = faults.map(({ field, value, allowed, message }) => {
    const shown = value === undefined ? '' : `${JSON.stringify(value)} `;
    return `${publicName(field)}: ${shown}${message}; allowed: ${allowed}`;
  });
  return new CodedError('settings', lines.join('\n'), { faults });
}

type Result = { readonly value: unknown; readonly fault?: undefined } | { readonly fault: ValidationError };

function readExplicit(
  name: SettingName,
  row: SettingRow,
  own: string | readonly string[] | boolean,
  zones: Zones,
): Result {
  const text = typeof own === 'object' ? own.join('\n') : String(own);
  const value = row.read(text, zones);
  if (value !== undefined) return { value };
  const message = row.why?.(text, zones) ?? 'is not allowed';
  return { fault: { field: name, value: withoutCredentials(own), allowed: row.allowed, message } };
}

function readDefault(
  name: SettingName,
  row: SettingRow,
  defaultValue: string,
  given: SettingSources,
  zones: Zones,
): Result {
  switch (defaultValue) {
    case REQUIRED: {
      const message = `is required: set --${name} or ${variableOf(name)}`;
      return { fault: { field: name, value: undefined, allowed: row.allowed, message } };
    }
    case HOST_NAME: {
      const host = (given.hostName ?? hostname()).replace(/\..*$/s, '').toLowerCase();
      const value = row.read(host, zones);
      if (value !== undefined) return { value };
      const message = `is the host name, which is not a valid node name: set one with --${name} or ${variableOf(name)}`;
      return { fault: { field: name, value: host, allowed: row.allowed, message } };
    }
    case DATA_DIRECTORY:
      return { value: dataDirectory(given) };
    case PROCESSORS:
      return { value: SLOTS_PER_CPU * availableParallelism() };
    case '':
      return { value: row.none === undefined ? row.read('', zones) : row.none };
    default:
      return { value: row.read(defaultValue, zones) };
  }
}

/** The conventional state directory for a systemd service, for root, or for the user. */
function dataDirectory({ environment, isRoot = process.getuid?.() === 0 }: SettingSources): string {
  const { STATE_DIRECTORY = '', XDG_STATE_HOME = '', HOME = '' } = environment;
  if (STATE_DIRECTORY !== '') return STATE_DIRECTORY.replace(/:.*$/s, '');
  if (isRoot || !isAbsolute(HOME)) return '/var/lib/carillon';
  return join(isAbsolute(XDG_STATE_HOME) ? XDG_STATE_HOME : join(HOME, '.local/state'), 'carillon');
}

function explicitValue(name: string, { flags, environment, file }: SettingSources): SettingSources['flags'][string] {
  return flags[name] ?? environment[variableOf(name)] ?? fileValue(file, name);
}

/** Reads the setting's standard environment variable. An invalid value is ignored: it may be for another program. */
function aliasValue({ alias, read }: SettingRow, { environment }: SettingSources, zones: Zones): string | undefined {
  const text = alias === undefined ? undefined : environment[alias];
  return text === undefined || read(text, zones) === undefined ? undefined : text;
}

/** Gives default values to the settings that the command does not accept, so that all commands share one type. */
function unusedSettings(node: NodeCommand, zones: Zones): Record<string, unknown> {
  const settings: Record<string, unknown> = {};
  for (const row of Object.values(SETTINGS) as SettingRow[]) {
    const [defaultValue = ''] = Object.values(row.standards);
    if (row.standards[node] === undefined) {
      settings[row.key] = defaultValue === '' && row.none !== undefined ? row.none : row.read(defaultValue, zones);
    }
  }
  return settings;
}

function unknownKeys(node: NodeCommand, file: unknown): ValidationError[] {
  if (file === undefined) return [];
  if (typeof file !== 'object' || file === null || Array.isArray(file)) {
    return [{ field: 'settings file', value: file, allowed: 'a JSON object', message: 'is not an object' }];
  }
  const known: readonly string[] = settingsFor(node).map(([name]) => name);
  const allowed = known.map(publicName).join(', ');
  return Object.entries(file)
    .filter(([key]) => !known.includes(key))
    .map(([key, value]) => {
      const message = Object.hasOwn(SETTINGS, key) ? `is not a setting of ${node}` : 'is not a setting';
      return { field: key, value: withoutCredentials(value), allowed, message };
    });
}

function fileValue(file: unknown, name: string): string | undefined {
  if (typeof file !== 'object' || file === null || !Object.hasOwn(file, name)) return undefined;
  const value = (file as Record<string, unknown>)[name] ?? undefined;
  if (typeof value !== 'object') return value === undefined ? undefined : String(value);
  if (Array.isArray(value)) return value.join('\n');
  return Object.entries(value)
    .map(([key, text]) => `${key}=${String(text)}`)
    .join('\n');
}

/** A NATS or proxy URL may contain a password, which must not appear on a terminal or in a log. */
function withoutCredentials(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutCredentials);
  if (typeof value !== 'string') return value;
  // A proxy may be written without a scheme: `user:password@host`.
  return value.replace(/^[^\s:/]+:(?!\/\/).*@/, '…@').replace(/\/\/.*@/g, '//…@');
}
