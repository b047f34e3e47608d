/** Saved contexts: the address and credential of each cluster that the user has logged in to. */
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, isAbsolute, join } from 'node:path';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { type Address, withScheme } from './server-address.ts';

export interface SavedContext {
  readonly name: string;
  readonly url: string;
  readonly cluster?: string | undefined;
  /** An absolute path. */
  readonly nats_creds?: string | undefined;
  readonly ca_pin?: string | undefined;
  /** An API token or a session. Absent after a logout, like the next two. */
  readonly token?: string | undefined;
  readonly user?: string | undefined;
  readonly expires_at?: string | undefined;
  /** From `carillon login --group`. */
  readonly group?: string | undefined;
}

export interface Contexts {
  readonly current?: string | undefined;
  readonly contexts: readonly SavedContext[];
}

export function contextsPath(): string {
  const { XDG_CONFIG_HOME = '' } = process.env;
  return join(isAbsolute(XDG_CONFIG_HOME) ? XDG_CONFIG_HOME : join(homedir(), '.config'), 'carillon', 'contexts.json');
}

/** A service account may have no home directory, or inherit one that it cannot read. */
const ABSENT: ReadonlySet<string | undefined> = new Set(['ENOENT', 'ENOTDIR', 'EACCES', 'EPERM', 'ERR_SYSTEM_ERROR']);

export function readContexts(): Contexts {
  let saved: Contexts | undefined;
  try {
    saved = JSON.parse(readFileSync(contextsPath(), 'utf8')) as Contexts;
  } catch (error) {
    if (ABSENT.has((error as NodeJS.ErrnoException).code)) return { contexts: [] };
    // Reported below. The parser's message could quote a token.
  }
  const isContext = (one: SavedContext | null): boolean =>
    Boolean(one?.name && one.url) && Object.values(one ?? {}).every((value) => typeof value === 'string');
  if (Array.isArray(saved?.contexts) && saved.contexts.every(isContext)) return saved;
  throw new CodedError('invalid', `${contextsPath()} is not a valid contexts file: delete it, and log in again`);
}

/** Replaces the file atomically, with mode 600 from the start. */
export function writeContexts(contexts: Contexts): void {
  const path = contextsPath();
  const temporary = `${path}.${process.pid}`;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    rmSync(temporary, { force: true });
    writeFileSync(temporary, `${JSON.stringify(contexts, null, 2)}\n`, { mode: 0o600, flag: 'wx' });
    renameSync(temporary, path);
  } catch (cause) {
    throw new CodedError('invalid', `cannot save ${path}: ${messageOf(cause)}`, { cause });
  }
}

export function contextNamed({ contexts }: Contexts, name: string): SavedContext {
  const found = contexts.find((one) => one.name === name);
  if (found !== undefined) return found;
  const known = contexts.map((one) => one.name).join(', ');
  const advice = known === '' ? 'create one with carillon login URL' : `there are: ${known}`;
  throw new CodedError('not-found', `there is no context '${name}'; ${advice}`);
}

export function isSameUrl(left: string, right: string): boolean {
  const normal = (url: string): string => withScheme(url).replace(/\/+$/, '');
  return normal(left) === normal(right);
}

/** The context in `--context` or `CARILLON_CONTEXT`, or '' if there is none. */
export function requestedContext({ context }: Address): string {
  return context ?? process.env['CARILLON_CONTEXT'] ?? '';
}

/**
 * Returns the requested context, unless `--url` overrides `CARILLON_CONTEXT`. Otherwise, with `url`, only a context saved
 * for exactly that URL applies, so that its credential goes nowhere else.
 */
export function selectContext(
  flags: Address,
  url: string | undefined,
  warn: (text: string) => void,
): SavedContext | undefined {
  const requested = requestedContext(flags);
  if (requested !== '') {
    const context = contextNamed(readContexts(), requested);
    const isOverridden = !flags.context && flags.url !== undefined && !isSameUrl(flags.url, context.url);
    if (!isOverridden) return context;
  }
  const { current, contexts } = url === undefined ? readContexts() : readContextsOrNone(warn);
  const candidates = contexts.filter((one) => url === undefined || isSameUrl(url, one.url));
  const only = url !== undefined && candidates.length === 1 ? candidates[0] : undefined;
  return candidates.find(({ name }) => name === current) ?? only;
}

/** A damaged file must not break commands that do not depend on it. */
function readContextsOrNone(warn: (text: string) => void): Contexts {
  try {
    return readContexts();
  } catch (error) {
    warn(messageOf(error));
    return { contexts: [] };
  }
}
