/** Decides which cluster a command addresses, and with which credential, from flags, variables and saved contexts. */
import { CodedError } from '../../../base/errors.ts';
import { URL_DEFAULT } from '../../../client/addresses.ts';
import { redactUrl } from '../../../client/client.ts';
import { contextNamed, isSameUrl, readContexts, type SavedContext, selectContext } from './contexts.ts';
import { readText } from './read-input.ts';
import { type Address, readCaPin, withScheme } from './server-address.ts';

export interface Target {
  readonly url: string;
  readonly cluster: string | undefined;
  readonly caPin: string | undefined;
  readonly natsCredsFile: string | undefined;
  readonly token: string | undefined;
  /** The context whose login is used, if any. */
  readonly login: string | undefined;
}

/** Flags take precedence over `--context`, that over environment variables, and those over any other context. */
export function resolveTarget(flags: Address, warn: (text: string) => void): Target {
  const named = flags.context ? contextNamed(readContexts(), flags.context) : undefined;
  const env = named === undefined ? process.env : variablesBeside(named);
  const url = flags.url ?? (env['CARILLON_URL'] || undefined);
  const context = named ?? selectContext(flags, url, warn);
  if (named !== undefined && url !== undefined && !isSameUrl(url, named.url))
    throw disagreement('--context', named.url, '--url', url, 'remove');
  if (named === undefined && flags.url === undefined && context !== undefined && env['CARILLON_CONTEXT']) {
    if (url !== undefined && !isSameUrl(url, context.url))
      throw disagreement('CARILLON_CONTEXT', context.url, 'CARILLON_URL', url, 'unset');
    if (flags.cluster === undefined && isOtherCluster(context))
      throw disagreement(
        'CARILLON_CONTEXT',
        `cluster ${context.cluster}`,
        'CARILLON_CLUSTER',
        env['CARILLON_CLUSTER'] ?? '',
        'unset',
      );
  }
  const ownToken = readToken(flags, env);
  return {
    url: withScheme(url ?? context?.url ?? URL_DEFAULT),
    cluster: flags.cluster ?? (env['CARILLON_CLUSTER'] || context?.cluster),
    caPin: readCaPin(flags.caPin ?? (env['CARILLON_CA_PIN'] || context?.ca_pin)),
    natsCredsFile: flags.natsCreds ?? env['CARILLON_NATS_CREDS'] ?? context?.nats_creds,
    token: ownToken ?? context?.token,
    login: ownToken === undefined ? context?.name : undefined,
  };
}

/** For `login` and `logout`, which connect exactly as the context says. */
export function targetOfContext({ url, cluster, ca_pin: pin, nats_creds: natsCredsFile, token }: SavedContext): Target {
  return { url: withScheme(url), cluster, caPin: readCaPin(pin), natsCredsFile, token, login: undefined };
}

/** Reads the API token. Errors never quote the value, in case the user passed some other secret by mistake. */
export function readToken(flags: Address, env: NodeJS.ProcessEnv = {}): string | undefined {
  const variable = env['CARILLON_TOKEN'];
  if (flags.tokenFile === undefined && !variable) return undefined;
  const { source, text } =
    flags.tokenFile === undefined
      ? { source: 'CARILLON_TOKEN', text: variable ?? '' }
      : { source: `--token-file ${flags.tokenFile}`, text: readText(flags.tokenFile, '--token-file', 'credential') };
  const token = text.trim();
  if (/^[!-~]+$/.test(token)) return token;
  throw new CodedError('invalid', `${source}: not a token; allowed: visible ASCII characters`);
}

/** Variables only supply what the context lacks. If they describe another cluster, its token must not be sent here. */
function variablesBeside(context: SavedContext): NodeJS.ProcessEnv {
  const { env } = process;
  if ((env['CARILLON_URL'] && !isSameUrl(env['CARILLON_URL'], context.url)) || isOtherCluster(context)) return {};
  return {
    CARILLON_CLUSTER: context.cluster ?? env['CARILLON_CLUSTER'],
    CARILLON_CA_PIN: context.ca_pin ?? env['CARILLON_CA_PIN'],
    CARILLON_NATS_CREDS: context.nats_creds ?? env['CARILLON_NATS_CREDS'],
    CARILLON_TOKEN: context.token === undefined ? env['CARILLON_TOKEN'] : undefined,
  };
}

/** Several clusters can share one NATS address. */
function isOtherCluster({ url, cluster }: SavedContext): boolean {
  const variable = process.env['CARILLON_CLUSTER'];
  return Boolean(variable) && cluster !== undefined && variable !== cluster && !/^https?:/i.test(withScheme(url));
}

function disagreement(selector: string, saved: string, other: string, given: string, verb: string): CodedError {
  const [selected, used] = [saved, given].map((text) => redactUrl(withScheme(text)));
  return new CodedError('invalid', `${selector} selects ${selected}, but ${other} is ${used}: ${verb} one of them`);
}
