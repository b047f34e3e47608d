/** Shared by all client commands: connection flags, the session, error handling and response printing. */
import { hostname, userInfo } from 'node:os';
import { Command } from 'commander';
import { type JsonOut, writeJson } from '../../../api/json.ts';
import type { OperationName } from '../../../api/operation-table.ts';
import { rejectEmptySelectors } from '../../../api/selectors.ts';
import { CodedError, messageOf, stackOf } from '../../../base/errors.ts';
import { URL_DEFAULT } from '../../../client/addresses.ts';
import {
  type Client,
  isRequestError,
  type OptionNames,
  parseItems,
  parseReply,
  redactUrl,
  throwIfError,
  withConnectionFlags,
} from '../../../client/client.ts';
import { transportOf } from '../../../client/client-options.ts';
import { openClient } from '../../../client/open-client.ts';
import { RetryPolicy } from '../../../client/retry.ts';
import type { AnswerOf } from '../../../client/typed-call.ts';
import { writeInstant } from '../../../jobs/schedule/time/instant.ts';
import { type Staleness, stalenessText } from '../../../jobs/staleness.ts';
import { parseWholeNumber } from '../../../jobs/values/scalars.ts';
import { CLIENT_FAILED, exitOnUsageError } from '../../exit-codes.ts';
import type { SavedContext } from './contexts.ts';
import { readText } from './read-input.ts';
import { type Address, connectionFlags, webUiRoot } from './server-address.ts';
import { warningPrinter } from './server-warnings.ts';
import { withSuggestion } from './suggestions.ts';
import { resolveTarget, targetOfContext } from './target.ts';
import { completeShortWrites, printError, printOut } from './terminal.ts';
import type { Ask, Call, Reply } from './typed-calls.ts';

/** A JSON object that no server has validated, such as a job in a file. */
export type Document = Readonly<Record<string, unknown>>;

export interface ClientFlags extends Address {
  readonly json?: boolean;
  /** For `login` and `logout`: connects exactly as this says, regardless of flags and environment. */
  readonly saved?: SavedContext;
}

/** Creates a command group such as `job`, whose usage errors also exit with status 125. */
export function clientGroup(name: string, description: string): Command {
  return new Command(name).description(description).exitOverride(exitOnUsageError);
}

export function withClientFlags(command: Command): Command {
  return command
    .option('--context <name>', 'a cluster saved by carillon login (CARILLON_CONTEXT; default: the current context)')
    .option(
      '--url <url>',
      `http://, https:// or nats:// address of a server, or several separated by commas (CARILLON_URL; default ${URL_DEFAULT})`,
    )
    .option(
      '--cluster <name>',
      'cluster name, for nats:// (CARILLON_CLUSTER; default: dev, but commands that only read or run jobs use the only cluster on NATS if there is just one)',
    )
    .option('--nats-creds <file>', 'NATS credentials file, for nats:// (CARILLON_NATS_CREDS)')
    .option('--token-file <file>', 'file containing the API token (or set CARILLON_TOKEN to the token)')
    .option('--ca-pin <pin>', "trust only the cluster's CA, as printed by cluster ca --pin (CARILLON_CA_PIN)")
    .option('--json', 'print the raw JSON response; errors go to stderr as {"code", "message"}');
}

/** A command's connection and output. Notes go to stderr, so that scripts can parse stdout. */
export interface Session extends Reporter {
  readonly client: { readonly call: Ask } & Client;
  readonly isJson: boolean;
  /** The connection flags to append to a suggested command. */
  readonly where: string;
  readonly retryPolicy: RetryPolicy;
  /** Sends a request and throws if it is rejected. Prints any server warning, prefixed with `subject` if given. */
  readonly ask: Ask;
  print(text: string): void;
}

type Parse = (text: string) => unknown;

/** Parses a response, with the type that its operation declares. */
export const answerOf = parseReply as <Name extends OperationName>(reply: Reply<Name>, parse?: Parse) => AnswerOf<Name>;

/** Like `answerOf`, but throws unless the response is a list. */
export const itemsOf = parseItems as <Name extends OperationName>(
  reply: Reply<Name>,
  parse?: Parse,
) => Extract<AnswerOf<Name>, readonly unknown[]>;

const NAMES: OptionNames = {
  url: '--url or CARILLON_URL',
  cluster: '--cluster or CARILLON_CLUSTER',
  natsCreds: '--nats-creds',
  caPin: '--ca-pin or CARILLON_CA_PIN',
  token:
    'pass the token with --token-file or CARILLON_TOKEN\n' +
    'if the servers have --join and no --api-token-file: export CARILLON_TOKEN=$(carillon cluster token KEY_FILE)',
};

const USER_AGENT = 'carillon-cli/3';

/** Exits with status 125 if stdout cannot take all of the output, unless its reader has closed the pipe. */
export function failOnIncompleteOutput(flags: Pick<ClientFlags, 'json'>): void {
  completeShortWrites();
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') return;
    fail(new CodedError('invalid', `the output is incomplete: ${error.message}`), flags);
    process.exit(CLIENT_FAILED);
  });
}

/** Connects and runs an action, whose result is the exit code. Errors are printed and exit with status 125. */
export async function withSession(flags: ClientFlags, action: (session: Session) => Promise<number>): Promise<void> {
  process.stderr.on('error', ignoreClosedPipe);
  const isJson = flags.json === true;
  const reporter = createReporter(isJson);
  let where = '';
  const end = new AbortController();
  const retryPolicy = new RetryPolicy({ note: reporter.note, signal: end.signal });
  let client: Client | undefined;
  let isWarned = false;
  const onStale = (staleness: Staleness): void => {
    if (!isWarned) reporter.warn(stalenessText(staleness, writeInstant));
    isWarned = true;
  };
  try {
    const own = { note: reporter.note, onStale, userAgent: USER_AGENT, caller: callerName() };
    where = connectionFlags(flags);
    const open = await openClient({ ...readOptions(flags, reporter), ...own });
    client = open;
    // Scripts get the warnings without links.
    const printWarning = warningPrinter(
      (text) => reporter.warn(isJson ? text : withConnectionFlags(text, where)),
      process.stderr.isTTY && !isJson ? webUiRoot(open.url) : undefined,
    );
    process.exitCode = await action({
      ...reporter,
      client: open,
      isJson,
      where,
      retryPolicy,
      async ask(call, subject) {
        const slow = BLOCKING_OPERATIONS.has(call.operation)
          ? undefined
          : setTimeout(noteSlow, SLOW_NOTE_MS, open.url, reporter);
        const reply = throwIfError(await open.call(call).finally(() => clearTimeout(slow)), open, where);
        printWarning(call, reply, subject);
        return reply;
      },
      print: (text) => printOut(text),
    });
  } catch (error) {
    // With --json, keep the server's message unchanged.
    fail(isJson || client === undefined ? error : await withSuggestion(error, { client, where }), flags);
  } finally {
    end.abort();
    await client?.close();
  }
}

/** Checks, without sending the token, whether the address belongs to an HTTP server other than Carillon. */
export async function isOtherSite(flags: ClientFlags): Promise<boolean> {
  const { token: _token, ...options } = readOptions(
    flags,
    createReporter(false, () => {}),
  );
  if (transportOf(options.url) !== 'http') return false;
  const client = await openClient(options);
  try {
    return (await client.call({ operation: 'ready' })).header('X-Whom') === undefined;
  } finally {
    await client.close();
  }
}

/** Print a note after this long without a response. A busy or starting node can be this slow. */
const SLOW_NOTE_MS = 5_000;
/** These operations block until a run finishes, and print their own notes. */
const BLOCKING_OPERATIONS: ReadonlySet<string> = new Set(['run', 'run-get', 'run-stop', 'exec', 'batch', 'workflow']);

function noteSlow(url: string, { note }: Pick<Reporter, 'note'>): void {
  note(`still waiting for a response from ${redactUrl(url)}`);
}

/** Sets a command's action, which gets a session and returns the exit code. */
export function sessionAction<Flags extends ClientFlags>(
  command: Command,
  action: (session: Session, flags: Flags, ...args: string[]) => Promise<number>,
): Command {
  return withClientFlags(command).action(() => {
    const flags = command.opts<Flags>();
    return withSession(flags, (session) => {
      rejectEmptySelectors(`carillon ${command.parent?.name()} ${command.name()}`, givenTo(command));
      return action(session, flags, ...command.args);
    });
  });
}

/** The values on the command line, by `--flag` and `<argument>`. */
function givenTo(command: Command): Document {
  const { options, registeredArguments, args, processedArgs } = command;
  return Object.fromEntries([
    ...options.map((option) => [option.long, command.getOptionValue(option.attributeName())]),
    ...registeredArguments.slice(0, args.length).map((one, index) => [`<${one.name()}>`, processedArgs[index]]),
  ]);
}

/** Processes each item, continuing after errors that concern only that item. Returns the exit code. */
export async function forEachItem<Item>(
  session: Session,
  items: readonly Item[],
  act: (item: Item) => Promise<void>,
): Promise<number> {
  let exitCode = 0;
  for (const item of items) {
    try {
      await act(item);
    } catch (error) {
      if (items.length === 1 || !(error instanceof CodedError && isRequestError(error))) throw error;
      session.fail(session.isJson ? error : await withSuggestion(error, session));
      exitCode = CLIENT_FAILED;
    }
  }
  return exitCode;
}

/**
 * Sets a command's action to a single request, or one per name if the last argument is variadic. Prints the raw
 * response with `--json`, otherwise the result of `describe`.
 */
export function requestAction<Flags extends ClientFlags, Name extends OperationName>(
  command: Command,
  buildCall: (flags: Flags, ...args: string[]) => Call<Name>,
  describe: (reply: Reply<Name>, session: Session, ...args: string[]) => string | Promise<string>,
): void {
  const takesSeveral = command.registeredArguments.at(-1)?.variadic === true;
  sessionAction<Flags>(command, (session, flags, ...args) => {
    const argumentLists = takesSeveral && args.length > 0 ? args.map((arg) => [arg]) : [args];
    // Build all requests first, so that an invalid flag is reported once and nothing is changed.
    const calls = argumentLists.map((own) => ({ own, call: buildCall(flags, ...own) }));
    return forEachItem(session, calls, async ({ own, call }) => {
      const reply = await session.ask(call);
      session.print(session.isJson ? `${reply.text}\n` : await describe(reply, session, ...own));
    });
  });
}

/** Notes on stderr that a list is truncated. Stays silent if the user passed both `--json` and `--limit`. */
export function noteMore({ isJson, note }: Session, text: string, limit: string | undefined): void {
  if (!isJson || limit === undefined) note(text);
}

/** Like `session.ask`, for a command that reports the subject of the server's warning itself. */
export function withoutWarnings({ client, where }: Session): Ask {
  return async (call) => throwIfError(await client.call(call), client, where);
}

export function definedFields(fields: Readonly<Record<string, string | undefined>>): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(fields).filter((field): field is [string, string] => field[1] !== undefined),
  );
}

export function fail(error: unknown, { json = false }: Pick<ClientFlags, 'json'> = {}): void {
  createReporter(json).fail(error);
  process.exitCode = CLIENT_FAILED;
}

export function cellText(value: unknown): string {
  if (value === null || value === undefined || value === '') return '-';
  return typeof value === 'string' ? value : writeJson(value as JsonOut);
}

function readOptions(flags: ClientFlags, { warn }: Reporter) {
  const target = flags.saved ? targetOfContext(flags.saved) : resolveTarget(flags, warn);
  const { url, caPin, cluster, natsCredsFile, token, login } = target;
  return {
    caPin,
    url,
    names: login === undefined ? NAMES : { ...NAMES, token: `log in with: carillon login --context ${login}` },
    ...(cluster === undefined ? {} : { cluster }),
    ...(natsCredsFile ? { natsCreds: Buffer.from(readText(natsCredsFile, '--nats-creds', 'credential')) } : {}),
    ...(token === undefined ? {} : { token }),
  };
}

export function collect(value: string, earlier: readonly string[] | undefined): string[] {
  return [...(earlier ?? []), value];
}

export function wholeNumber(flag: string, text: string): number {
  const value = parseWholeNumber(text);
  if (value === undefined) throw new CodedError('invalid', `${flag} ${text}: must be a whole number`);
  return value;
}

/** `| head` and `| grep -q` close the pipe early. The remaining output is discarded; the exit code is unaffected. */
function ignoreClosedPipe(error: NodeJS.ErrnoException): void {
  if (error.code !== 'EPIPE') throw error;
}

/** The caller name for the audit log, such as `ann@laptop`. */
function callerName(): string {
  return `${process.env['SUDO_USER'] || userName()}@${hostname()}`;
}

function userName(): string {
  try {
    return userInfo().username;
  } catch {
    // A container may run as a UID that has no user name.
    return String(process.getuid?.() ?? 'somebody');
  }
}

export interface Reporter {
  note(text: string): void;
  warn(text: string): void;
  fail(error: unknown): void;
}

/** Writes to stderr. With `--json`, each line is `{"code", "message"}`, `{"warning"}` or `{"note"}`. */
export function createReporter(isJson: boolean, write: (text: string) => void = printError): Reporter {
  const writeLine = (value: Readonly<Record<string, string>>): void => write(`${JSON.stringify(value)}\n`);
  if (isJson) {
    return {
      note: (note) => writeLine({ note }),
      warn: (warning) => writeLine({ warning }),
      fail: (error) =>
        writeLine({ code: error instanceof CodedError ? error.code : 'internal', message: messageOf(error) }),
    };
  }
  return {
    note: (text) => write(`${text}\n`),
    warn: (text) => write(`warning: ${text}\n`),
    fail: (error) => write(`carillon: ${errorText(error)}\n`),
  };
}

/** An error without a code is a bug, so print its stack. */
function errorText(error: unknown): string {
  if (error instanceof CodedError || !(error instanceof Error)) return messageOf(error);
  return stackOf(error);
}
