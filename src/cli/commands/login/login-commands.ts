/** `carillon login`, `logout` and `session revoke`. */
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { SESSION_PREFIX } from '../../../api/access/token-format.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { redactUrl } from '../../../client/client.ts';
import {
  type Contexts,
  contextNamed,
  isSameUrl,
  readContexts,
  requestedContext,
  type SavedContext,
  selectContext,
  writeContexts,
} from '../common/contexts.ts';
import { relativeTime } from '../common/output.ts';
import { withScheme } from '../common/server-address.ts';
import {
  answerOf,
  type ClientFlags,
  clientGroup,
  createReporter,
  fail,
  requestAction,
  type Session,
  withClientFlags,
  withSession,
} from '../common/session.ts';
import { readToken } from '../common/target.ts';
import { printOut } from '../common/terminal.ts';
import { signIn } from './browser-sign-in.ts';

interface LoginFlags extends ClientFlags {
  readonly browser: boolean;
  readonly group?: string;
}

export function loginCommand(): Command {
  const login = clientGroup('login', 'sign in to a cluster, and save it as the current context')
    .argument('[url]', 'address of the cluster (default: that of the current context)')
    .option('--no-browser', 'print the sign-in address and read a code, instead of opening a browser')
    .option('--group <name>', 'act with the role of this one of your groups')
    .addHelpText(
      'after',
      '\n--context names the saved context (default: the host name). --token-file saves that token instead of signing in.\n\nExamples:\n  carillon login https://carillon.example.org --context prod\n  carillon login https://carillon.example.org --no-browser',
    );
  return withClientFlags(login).action((url: string | undefined, flags: LoginFlags) =>
    logIn(url ?? flags.url, flags).catch((error: unknown) => fail(error, flags)),
  );
}

async function logIn(url: string | undefined, flags: LoginFlags): Promise<void> {
  const target = targetOf(url, flags, readContexts());
  let token = flags.tokenFile === undefined ? undefined : readToken(flags);
  if (token === undefined) {
    await withSession({ ...flags, saved: { ...target, token } }, async (session) => {
      await requireOidc(session);
      ({ token } = await signIn(session, flags.browser, target.group));
      return 0;
    });
  }
  if (token === undefined) return;
  await withSession({ ...flags, saved: { ...target, token } }, async ({ ask, print, warn, isJson }) => {
    const reply = await ask({ operation: 'whoami' });
    const me = answerOf(reply);
    const user = me.sign_in === undefined ? (me.token === null ? 'the API token' : `token ${me.token}`) : me.name;
    const others = readContexts().contexts.filter(({ name }) => name !== target.name);
    const context = { ...target, token, user, expires_at: me.expires_at ?? undefined };
    writeContexts({ current: target.name, contexts: [...others, context] });
    const expiry = me.expires_at === null ? '' : `; expires ${relativeTime(me.expires_at, Date.now())}`;
    print(
      isJson
        ? `${reply.text}\n`
        : `logged in as ${user}, with the role ${me.role}${expiry}\nthe current context is ${target.name}\n`,
    );
    const { CARILLON_URL, CARILLON_TOKEN, CARILLON_CONTEXT } = process.env;
    if (CARILLON_URL && !isSameUrl(CARILLON_URL, target.url))
      warn('CARILLON_URL takes precedence over this context: unset it');
    if (CARILLON_TOKEN) warn('CARILLON_TOKEN takes precedence over this login: unset it');
    if (CARILLON_CONTEXT && CARILLON_CONTEXT !== target.name)
      warn('CARILLON_CONTEXT selects another context: unset it');
    return 0;
  });
}

/** The context to save, still without a credential. A new login to a known address keeps its other settings. */
function targetOf(given: string | undefined, flags: LoginFlags, saved: Contexts): SavedContext {
  const { env } = process;
  const requested = requestedContext(flags);
  const named = (name: string | undefined) => saved.contexts.find((one) => one.name === name);
  const address = given ?? named(requested)?.url ?? (env['CARILLON_URL'] || named(saved.current)?.url);
  if (address === undefined) throw new CodedError('invalid', 'specify the cluster: carillon login https://HOST:8080');
  const url = withScheme(address).replace(/\/+$/, '');
  const same = saved.contexts.filter((one) => isSameUrl(one.url, url));
  const known = same.find(({ name }) => name === (requested || saved.current)) ?? same[0];
  const name = flags.context ?? known?.name ?? newName(url, saved);
  if (!/^[\w.:-]{1,100}$/.test(name))
    throw new CodedError('invalid', `'${name}' is not a context name: pass --context with letters, digits and . : _ -`);
  const creds = flags.natsCreds ?? (env['CARILLON_NATS_CREDS'] || known?.nats_creds);
  return {
    name,
    url,
    cluster: flags.cluster ?? (env['CARILLON_CLUSTER'] || known?.cluster),
    ca_pin: flags.caPin ?? (env['CARILLON_CA_PIN'] || known?.ca_pin),
    nats_creds: creds && resolve(creds),
    group: (flags.group ?? (known?.name === name ? known.group : undefined)) || undefined,
  };
}

function newName(url: string, { contexts }: Contexts): string {
  const host = /\/\/([^/,]+?)(?::\d+)?(?:[/,]|$)/.exec(redactUrl(url))?.[1]?.replace(/[^\w.:-]/g, '') || 'default';
  let name = host;
  for (let number = 2; contexts.some((one) => one.name === name); number += 1) name = `${host}-${number}`;
  return name;
}

async function requireOidc({ client }: Session): Promise<void> {
  const advice = 'pass a token with --token-file';
  if (!/^https?:/i.test(client.url))
    throw new CodedError('invalid', `signing in needs an http:// or https:// address: use one, or ${advice}`);
  const reply = await client.call({ operation: 'sign-in-methods' });
  if (reply.status === 200 && answerOf(reply).oidc === null)
    throw new CodedError('invalid', `${redactUrl(client.url)} does not offer OpenID Connect: ${advice}`);
}

export function logoutCommand(): Command {
  return clientGroup('logout', "delete a context's credential, and end your sessions on its cluster")
    .option('--context <name>', 'the context (CARILLON_CONTEXT; default: the current one)')
    .action((flags: ClientFlags) => logOut(flags).catch((error: unknown) => fail(error)));
}

async function logOut(flags: ClientFlags): Promise<void> {
  const url = requestedContext(flags) === '' ? process.env['CARILLON_URL'] || undefined : undefined;
  const context = selectContext(flags, url, createReporter(false).warn);
  if (context === undefined) throw new CodedError('not-found', 'no context applies: see carillon context list');
  const all = readContexts();
  const { token, user: _user, expires_at: _expiry, ...rest } = contextNamed(all, context.name);
  writeContexts({ ...all, contexts: all.contexts.map((one) => (one.name === rest.name ? rest : one)) });
  printOut(token === undefined ? `not logged in to ${rest.name}\n` : `logged out of ${rest.name}\n`);
  if (!token?.startsWith(SESSION_PREFIX)) return;
  await withSession({ saved: context }, async ({ ask }) => {
    await ask({ operation: 'sign-out' }).catch((error: unknown) => {
      // The session has already ended.
      if (error instanceof CodedError && error.code === 'unauthorized') return;
      const text = `the session was deleted here, but a copy of it would work until it expires: ${messageOf(error)}`;
      throw new CodedError('outcome-unknown', text);
    });
    return 0;
  });
}

export function sessionCommands(): Command {
  const session = clientGroup('session', 'end the sessions of people who signed in');
  requestAction(
    session
      .command('revoke')
      .description('end all sessions of these people on all servers; they can sign in again')
      .argument('<user...>', 'names, as in the audit log'),
    (_flags, name) => ({ operation: 'session-revoke', ...(name === undefined ? {} : { name }) }),
    (_reply, _session, name) => `any sessions of ${name} are ended\n`,
  );
  return session;
}
