/** Types and helpers for defining a node setting: its help text, defaults and parser. */
import type { Zones } from '../../jobs/schedule/time/zone.ts';
import { readBoolean } from './parsers.ts';

export type NodeCommand = 'dev' | 'server' | 'agent';

export interface SettingDefinition {
  /** The property name in the parsed settings. */
  readonly key: string;
  readonly help: string;
  /** A longer description for the reference. */
  readonly meaning?: string;
  /** The value's name in the help, such as `FILE`; '' for a flag without a value. */
  readonly placeholder: string;
  /** Settings that make this one unnecessary. */
  readonly instead?: readonly string[];
  /** The default for a server started with `join`. */
  readonly joined?: string;
  /** The default for each command that accepts the setting: a value, a marker such as `REQUIRED`, or '' for none. */
  readonly standards: Readonly<Partial<Record<NodeCommand, string>>>;
  readonly allowed: string;
  /** Returns undefined for an invalid value. */
  readonly read: (text: string, zones: Zones) => unknown;
  /** Explains in more detail why a value is invalid. */
  readonly why?: (text: string, zones: Zones) => string | undefined;
  /** Set if the unset setting is null. Otherwise its value is `read('')`. */
  readonly none?: null;
  /** The flag can be repeated; `read` gets one line per value. */
  readonly isRepeatable?: true;
  /** A standard environment variable, used if the setting is not given otherwise. */
  readonly alias?: string;
  /** Reloaded on SIGHUP. */
  readonly isLive?: true;
  /** Still accepted, but omitted from the help and the reference. */
  readonly isHidden?: true;
}

export const REQUIRED = 'required';

export function forAllNodes(defaultValue: string): SettingDefinition['standards'] {
  return { dev: defaultValue, server: defaultValue, agent: defaultValue };
}

export function forClusterNodes(defaultValue: string): SettingDefinition['standards'] {
  return { server: defaultValue, agent: defaultValue };
}

export function forServers(defaultValue: string): SettingDefinition['standards'] {
  return { dev: defaultValue, server: defaultValue };
}

export function text<const Key extends string>(
  key: Key,
  placeholder: string,
  standards: SettingDefinition['standards'],
  texts: Pick<SettingDefinition, 'allowed' | 'help' | 'meaning'>,
) {
  return { key, placeholder, standards, ...texts, read: (given: string) => given };
}

export function flag<const Key extends string>(
  key: Key,
  standards: SettingDefinition['standards'],
  texts: Pick<SettingDefinition, 'help' | 'meaning'>,
) {
  return { key, placeholder: '', standards, allowed: 'true or false', ...texts, read: readBoolean };
}

export type SettingsOf<Table extends Readonly<Record<string, SettingDefinition>>> = {
  readonly [Name in keyof Table as Table[Name]['key']]: ValueOf<Table[Name]>;
};

type ValueOf<One extends SettingDefinition> =
  Exclude<ReturnType<One['read']>, undefined> | (One extends { readonly none: null } ? null : never);
