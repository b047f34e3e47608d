/** `messages-file` is the deprecated name of `notifications-file`, and still the setting's key in the table. */
import { variableOf } from './table.ts';

const OLD_NAME = 'messages-file';
const NEW_NAME = 'notifications-file';

/** Returns the name that users see for a setting. */
export function publicName(name: string): string {
  return name === OLD_NAME ? NEW_NAME : name;
}

/** Renames the key in a settings file or an environment. If both names are set, the new one takes precedence. */
export function withTableNames<Source>(source: Source, kind: 'file' | 'environment'): Source {
  const keyOf = kind === 'file' ? String : variableOf;
  if (typeof source !== 'object' || source === null || !Object.hasOwn(source, keyOf(NEW_NAME))) return source;
  const { [keyOf(NEW_NAME)]: value, ...others } = source as Record<string, unknown>;
  const isUnset = value === '' && Object.hasOwn(others, keyOf(OLD_NAME));
  return (isUnset ? others : { ...others, [keyOf(OLD_NAME)]: value }) as Source;
}
