/** What all client commands share: where the server is, how failures end, how answers are printed. */
import { readFileSync } from 'node:fs';
import { hostname, userInfo } from 'node:os';
import { Command } from 'commander';
import { type JsonOut, writeJson } from '../../api/json-text.ts';
import { CodedError } from '../../base/errors.ts';
import { decodeText } from '../../base/text.ts';
import {
  type Ask,
  accepted,
  type Client,
  type ClientCall,
  type ClientReply,
  isOfOneRequest,
  type OptionNames,
  warningOf,
} from '../../client/client.ts';
import { openClient } from '../../client/open-client.ts';
import { Patience } from '../../client/patience.ts';
import { withoutSecrets } from '../../client/shown-address.ts';
import { writeInstant } from '../../jobs/instant.ts';
import { type Staleness, stalenessText } from '../../jobs/staleness.ts';
import { CLIENT_FAILED, exitOnMistake } from '../exit-codes.ts';
import { withMeantJob } from './meant-name.ts';
import { type Address, URL_DEFAULT, whereOf, withScheme } from './shown-address.ts';
import { createVoice, type Voice } from './voice.ts';

export interface ClientFlags extends Address {
  readonly json?: boolean;
}

/** A group such as `job`: mistakes in its arguments end with 125 as well. */
export function clientGroup(name: string, description: string): Command {
  return new Command(name).description(description).exitOverride(exitOnMistake);
}

/** The flags of every client command. */
export function withClientFlags(command: Command): Command {
  return command
    .option('--url <url>', `http:// or nats:// address of a server (CARILLON_URL; default ${URL_DEFAULT})`)
    .option(
      '--cluster <name>',
      'name of the cluster, for nats:// (CARILLON_CLUSTER; default: to read or run jobs, the only one there; to change it, dev)',
    )
    .option('--nats-creds <file>', 'credentials file, for nats:// (CARILLON_NATS_CREDS)')
    .option('--token-file <file>', 'file that holds the token of the API (or CARILLON_TOKEN, the token itself)')
    .option('--json', 'print the answer of the server as it came, and what fails as {"code", "message"} on stderr');
}

/** With notes for people who wait: what is printed stays fit for scripts. */
export interface Session extends Voice {
  readonly client: Client;
  readonly isJson: boolean;
  /** Belongs behind a command that is advised. */
  readonly where: string;
  readonly patience: Patience;
  /** Warnings are told with their subject. */
  readonly ask: Ask;
  print(text: string): void;
}

/** For messages that advise to set one of them. */
const NAMES: OptionNames = {
  url: '--url or CARILLON_URL',
  cluster: '--cluster or CARILLON_CLUSTER',
  natsCreds: '--nats-creds',
  token:
    'name the file that holds it with --token-file, or set CARILLON_TOKEN to it\n' +
    'if the servers have --join and no --api-token-file: export CARILLON_TOKEN=$(carillon cluster token KEY_FILE)',
};

/** Servers leave fields at their default out of what they send to earlier command lines, which had no name. */
const USER_AGENT = 'carillon';

/** Runs an action with a client; its number is the exit code. Our own failures are a message and 125. */
export async function withSession(flags: ClientFlags, action: (session: Session) => Promise<number>): Promise<void> {
  for (const stream of [process.stdout, process.stderr]) stream.on('error', bearClosedOutput);
  const isJson = flags.json === true;
  const voice = createVoice(isJson);
  const where = whereOf(flags);
  const end = new AbortController();
  const patience = new Patience({ note: voice.note, signal: end.signal });
  let client: Client | undefined;
  let isWarned = false;
  const onStale = (staleness: Staleness): void => {
    if (!isWarned) voice.warn(stalenessText(staleness, writeInstant));
    isWarned = true;
  };
  try {
    const own = { names: NAMES, note: voice.note, onStale, userAgent: USER_AGENT, caller: ownName() };
    client = await openClient({ ...readOptions(flags), ...own });
    const open = client;
    process.exitCode = await action({
      ...voice,
      client,
      isJson,
      where,
      patience,
      async ask(call, subject) {
        const slow = WAITING.has(call.operation) ? undefined : setTimeout(tellSlow, SILENT_MS, open.url, voice);
        const reply = accepted(await open.call(call).finally(() => clearTimeout(slow)), open, where);
        const warning = warningOf(reply);
        const about = subject === undefined ? '' : `${subject}: `;
        if (warning !== undefined) voice.warn(`${about}${warning}`);
        return reply;
      },
      print: (text) => void process.stdout.write(text),
    });
  } catch (error) {
    // With --json the message stays as the server wrote it.
    fail(isJson || client === undefined ? error : await withMeantJob(error, { client, where }), flags);
  } finally {
    end.abort();
    await client?.close();
  }
}

/** A busy machine, or a node that starts, may need as long. */
const SILENT_MS = 5_000;
/** These wait for the end of a run, and say so themselves. */
const WAITING: ReadonlySet<string> = new Set(['run', 'run-get', 'run-stop', 'exec', 'batch']);

function tellSlow(url: string, { note }: Pick<Voice, 'note'>): void {
  note(`still waits for an answer from ${withoutSecrets(url)}`);
}

/** What the command does with a session; its number is the exit code. */
export function acts<Flags extends ClientFlags>(
  command: Command,
  action: (session: Session, flags: Flags, ...args: string[]) => Promise<number>,
): Command {
  return withClientFlags(command).action(() => {
    const flags = command.opts<Flags>();
    return withSession(flags, (session) => action(session, flags, ...command.args));
  });
}

/** For each of several names, whatever is wrong with another one. Gives the exit code. */
export async function forEach<Item>(
  session: Session,
  items: readonly Item[],
  act: (item: Item) => Promise<void>,
): Promise<number> {
  let exitCode = 0;
  for (const item of items) {
    try {
      await act(item);
    } catch (error) {
      if (items.length === 1 || !(error instanceof CodedError && isOfOneRequest(error))) throw error;
      session.fail(session.isJson ? error : await withMeantJob(error, session));
      exitCode = CLIENT_FAILED;
    }
  }
  return exitCode;
}

/**
 * The command asks one question, or one for each name where it takes several. With `--json` the answer is printed as it came, else
 * what `describe` makes of it.
 */
export function asks<Flags extends ClientFlags>(
  command: Command,
  question: (flags: Flags, ...args: string[]) => ClientCall,
  describe: (reply: ClientReply, session: Session, ...args: string[]) => string | Promise<string>,
): void {
  const takesSeveral = command.registeredArguments.at(-1)?.variadic === true;
  acts<Flags>(command, (session, flags, ...args) => {
    const turns = takesSeveral && args.length > 0 ? args.map((arg) => [arg]) : [args];
    // All are made before the first is asked: a mistake in the flags is told once, and nothing is done.
    const calls = turns.map((own) => ({ own, call: question(flags, ...own) }));
    return forEach(session, calls, async ({ own, call }) => {
      const reply = await session.ask(call);
      session.print(session.isJson ? `${reply.text}\n` : await describe(reply, session, ...own));
    });
  });
}

/** People always read that there is more. A program that has set its own limit knows. */
export function noteMore({ isJson, note }: Session, text: string, limit: string | undefined): void {
  if (!isJson || limit === undefined) note(text);
}

/** The query of what flags say. */
export function given(fields: Readonly<Record<string, string | undefined>>): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(fields).filter((field): field is [string, string] => field[1] !== undefined),
  );
}

export function fail(error: unknown, { json = false }: Pick<ClientFlags, 'json'> = {}): void {
  createVoice(json).fail(error);
  process.exitCode = CLIENT_FAILED;
}

/** A field of an answer as text for a table. */
export function textOf(value: unknown): string {
  if (value === null || value === undefined || value === '') return '-';
  return typeof value === 'string' ? value : writeJson(value as JsonOut);
}

function readOptions(flags: ClientFlags) {
  const { env } = process;
  const url = withScheme(flags.url ?? (env['CARILLON_URL'] || URL_DEFAULT));
  const cluster = flags.cluster ?? (env['CARILLON_CLUSTER'] || undefined);
  const credsFile = flags.natsCreds ?? env['CARILLON_NATS_CREDS'];
  const token = readToken(flags);
  return {
    url,
    ...(cluster === undefined ? {} : { cluster }),
    ...(credsFile ? { natsCreds: Buffer.from(readText(credsFile, '--nats-creds')) } : {}),
    ...(token === undefined ? {} : { token }),
  };
}

/** What is no token is never shown: it may be another secret. */
function readToken(flags: ClientFlags): string | undefined {
  const variable = process.env['CARILLON_TOKEN'];
  if (flags.tokenFile === undefined && (variable === undefined || variable === '')) return undefined;
  const { source, text } =
    flags.tokenFile === undefined
      ? { source: 'CARILLON_TOKEN', text: variable ?? '' }
      : { source: `--token-file ${flags.tokenFile}`, text: readText(flags.tokenFile, '--token-file') };
  const token = text.trim();
  if (/^[!-~]+$/.test(token)) return token;
  throw new CodedError('invalid', `${source}: not a token; allowed: visible ASCII characters`);
}

export function readText(file: string, what: string): string {
  try {
    return decodeText(readFileSync(file === '-' ? 0 : file), `${what} ${file}`);
  } catch (cause) {
    if (cause instanceof CodedError) throw cause;
    const { code } = cause as NodeJS.ErrnoException;
    throw new CodedError('invalid', `${what} ${file}: ${UNREAD.get(code) ?? String(code)}`, { cause });
  }
}

const UNREAD: ReadonlyMap<string | undefined, string> = new Map([
  ['ENOENT', 'there is no such file'],
  ['EACCES', 'it may not be read'],
  ['EISDIR', 'it is a directory'],
]);

/** Gathers the values of a flag that can be repeated. */
export function collect(value: string, earlier: readonly string[] | undefined): string[] {
  return [...(earlier ?? []), value];
}

/** The value of a flag that counts something. */
export function wholeNumber(flag: string, text: string): number {
  if (!/^[0-9]{1,15}$/.test(text)) throw new CodedError('invalid', `${flag} ${text}: write a whole number`);
  return Number(text);
}

/**
 * `| head` and `| grep -q` close our output early, which is no failure: the rest is written into the void, and the exit
 * code is what the command came to.
 */
function bearClosedOutput(error: NodeJS.ErrnoException): void {
  if (error.code !== 'EPIPE') throw error;
}

/** Such as `ann@laptop`: servers keep it with what a command changes. */
function ownName(): string {
  return `${process.env['SUDO_USER'] || userName()}@${hostname()}`;
}

function userName(): string {
  try {
    return userInfo().username;
  } catch {
    // A container may run under a number that has no name.
    return String(process.getuid?.() ?? 'somebody');
  }
}
