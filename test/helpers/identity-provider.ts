/** A real OpenID Connect provider on loopback, with a login form that asks only for the account's name. */
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import Provider from 'oidc-provider';
import { temporaryDirectory } from './dev-node.ts';
import { freePort } from './free-port.ts';

const MANY_GROUPS = Array.from(
  { length: 600 },
  (_unused, number) => `cn=project-${number},ou=groups,dc=example,dc=org`,
);

/** The email address of each is `NAME@example.org`. The provider returns all claims from userinfo only. */
const ACCOUNTS: Readonly<Record<string, { readonly groups: readonly string[]; readonly email_verified?: false }>> = {
  ann: { groups: ['ops'] },
  bob: { groups: [...MANY_GROUPS, 'staff', 'db-team'] },
  cat: { groups: ['staff'] },
  eve: { groups: ['sales'] },
  unverified: { groups: ['ops'], email_verified: false },
};

export const ROLE_MAPPINGS = [
  { group: 'ops', role: 'admin' },
  { group: 'db-team', role: 'operator', jobs: ['db-*'] },
  { group: 'staff', role: 'viewer' },
];

const CLIENT = { client_id: 'carillon', client_secret: 'a secret: with/odd+characters' };

export interface IdentityProvider {
  readonly issuer: string;
  /** The `oidc` section of an SSO file. */
  readonly settings: Readonly<Record<string, unknown>>;
  stop(): Promise<void>;
  /** Listens again, at the same address. */
  start(): Promise<void>;
}

export async function startIdentityProvider(publicUrl: string): Promise<IdentityProvider> {
  const port = await freePort();
  const issuer = `http://127.0.0.1:${port}`;
  const provider = new Provider(issuer, {
    clients: [{ ...CLIENT, redirect_uris: [`${publicUrl}/v1/sign-in/callback`] }],
    claims: { email: ['email', 'email_verified'], groups: ['groups'] },
    cookies: { keys: ['for the tests'] },
    jwks: { keys: [generateKeyPairSync('rsa', { modulusLength: 2_048 }).privateKey.export({ format: 'jwk' })] },
    pkce: { required: () => true },
    ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
    // The built-in pages load fonts from the internet.
    features: { devInteractions: { enabled: false } },
    renderError: (context, error) => {
      context.body = JSON.stringify(error);
    },
    findAccount: (_context, id) => ({
      accountId: id,
      claims: () => ({ sub: id, email: `${id}@example.org`, email_verified: true, ...ACCOUNTS[id] }),
    }),
  });
  const handle = provider.callback();
  const server = createServer((request, response) =>
    request.url?.startsWith('/interaction/') ? logIn(provider, request, response) : handle(request, response),
  );
  const start = async (): Promise<void> => void (await once(server.listen(port, '127.0.0.1'), 'listening'));
  await start();
  const secretFile = join(await temporaryDirectory(), 'client-secret');
  await writeFile(secretFile, `${CLIENT.client_secret}\n`, { mode: 0o600 });
  return {
    issuer,
    settings: { issuer, client_id: CLIENT.client_id, client_secret_file: secretFile, scopes: ['email', 'groups'] },
    start,
    stop: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

async function logIn(provider: Provider, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const accountId = new URLSearchParams(request.url?.split('?')[1]).get('account');
  if (accountId === null) {
    const form = '<form><label>Account <input name="account"></label><button>Continue</button></form>';
    return void response.writeHead(200, { 'Content-Type': 'text/html' }).end(form);
  }
  if (!Object.hasOwn(ACCOUNTS, accountId))
    return provider.interactionFinished(request, response, { error: 'access_denied' });
  const grant = new provider.Grant({ accountId, clientId: CLIENT.client_id });
  grant.addOIDCScope('openid email groups');
  await provider.interactionFinished(request, response, {
    login: { accountId },
    consent: { grantId: await grant.save() },
  });
}

/** Does what a browser and its user do at the provider. Returns the address to which the provider then redirects. */
export async function authorize(url: string, account: string): Promise<URL> {
  const cookies = new Map<string, string>();
  let next = new URL(url);
  while (next.origin === new URL(url).origin) {
    if (next.pathname.startsWith('/interaction/')) next.searchParams.set('account', account);
    const response = await fetch(next, { redirect: 'manual', headers: { cookie: [...cookies.values()].join('; ') } });
    const [location, text] = [response.headers.get('location'), await response.text()];
    if (location === null) throw new Error(`the provider responded with ${response.status}: ${text}`);
    for (const cookie of response.headers.getSetCookie())
      cookies.set(cookie.replace(/=.*/, ''), cookie.replace(/;.*/, ''));
    next = new URL(location, next);
  }
  return next;
}
