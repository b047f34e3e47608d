/** The example and the Keycloak recipes of `docs/access.md`, on a new realm that is changed only as the guide says. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { after, before, beforeEach, test } from 'node:test';
import { carillon, MAIN_COMMAND, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { EXAMPLE, recipe, type Settings, type SsoNode, startSsoNode } from '../helpers/sso-guide.ts';
import { type Browser, startBrowser, type Tab } from '../page/browser.ts';
import { type Keycloak, startKeycloak } from './keycloak-server.ts';

interface Resource {
  readonly id: string;
  readonly name: string;
  readonly config?: Settings;
  readonly protocolMappers?: readonly Resource[];
}

const PASSWORD = 'for-the-tests';
/** `dan` has the realm role `ops` instead of a group. */
const USERS = {
  ann: { groups: ['/ops'] },
  bob: { groups: ['/staff', '/db-team'], emailVerified: true },
  dan: {},
  eve: { groups: ['/sales/ops'] },
};
const WITHOUT_MAPPER = { client_id: 'without-mapper' };
const WITHOUT_SLASH = [{ group: 'ops', role: 'admin' }];
const secrets = new Map<unknown, string>();

let keycloak: Keycloak;
let sso: SsoNode;
let browser: Browser;

before(async () => {
  keycloak = await startKeycloak();
  sso = await startSsoNode(keycloak.origin);
  browser = await startBrowser();
  await createRealm();
  await createClient(WITHOUT_MAPPER.client_id);
  await addGroupMapper(await createClient('carillon'));
});

beforeEach(() => configure());

after(() => Promise.all([browser?.close(), sso?.node.stop(), keycloak?.stop()]));

async function createRealm(): Promise<void> {
  const groups = [
    { name: 'ops' },
    { name: 'db-team' },
    { name: 'staff' },
    { name: 'sales', subGroups: [{ name: 'ops' }] },
  ];
  await keycloak.admin('POST', '', { realm: 'staff', enabled: true, groups });
  await keycloak.admin('POST', '/staff/roles', { name: 'ops' });
  const role = await keycloak.admin<Resource>('GET', '/staff/roles/ops');
  const credentials = [{ type: 'password', value: PASSWORD }];
  for (const [username, fields] of Object.entries(USERS)) {
    const profile = { username, email: `${username}@example.org`, firstName: username, lastName: 'Test' };
    const id = await keycloak.admin('POST', '/staff/users', { ...profile, ...fields, enabled: true, credentials });
    if (username === 'dan') await keycloak.admin('POST', `/staff/users/${id}/role-mappings/realm`, [role]);
  }
}

async function createClient(clientId: string): Promise<string> {
  const redirectUris = [`${sso.node.url}/v1/sign-in/callback`];
  const id = await keycloak.admin('POST', '/staff/clients', { clientId, publicClient: false, redirectUris });
  secrets.set(clientId, (await keycloak.admin<{ value: string }>('GET', `/staff/clients/${id}/client-secret`)).value);
  return id;
}

/** Uses the defaults that the admin console fills into its form. */
async function addGroupMapper(client: string): Promise<void> {
  type MapperType = Resource & { properties: { name: string; defaultValue?: unknown }[] };
  const info = await keycloak.admin<{ protocolMapperTypes: Record<string, MapperType[]> }>('GET', '/../serverinfo');
  const type = info.protocolMapperTypes['openid-connect']?.find(({ name }) => name === 'Group Membership');
  assert.ok(type !== undefined);
  const defaults = Object.fromEntries(type.properties.map(({ name, defaultValue }) => [name, defaultValue]));
  await keycloak.admin('POST', `/staff/clients/${client}/protocol-mappers/models`, {
    name: 'groups',
    protocol: 'openid-connect',
    protocolMapper: type.id,
    config: { ...defaults, 'claim.name': 'groups' },
  });
}

function configure(changes: Settings = {}, roles = EXAMPLE.roles): Promise<void> {
  const oidc = { ...EXAMPLE.oidc, ...changes };
  return sso.configure({ oidc, roles }, secrets.get(oidc['client_id']) ?? null);
}

async function open(url: string): Promise<Tab> {
  const tab = await (await browser.newContext()).newPage();
  tab.setDefaultTimeout(90_000);
  await tab.goto(url);
  return tab;
}

async function fillLoginForm(tab: Tab, username: string): Promise<void> {
  await tab.locator('#username').fill(username);
  await tab.locator('#password').fill(PASSWORD);
  await tab.locator('#kc-login').click();
}

/** Submits Keycloak's form without a browser. */
function signIn(username: string): Promise<string> {
  return sso.signIn(async (url) => {
    const page = await fetch(url, { redirect: 'manual' });
    const action = /action="([^"]+)"/.exec(await page.text())?.[1]?.replaceAll('&amp;', '&');
    if (action === undefined) return String(page.headers.get('location'));
    const cookie = page.headers
      .getSetCookie()
      .map((line) => line.replace(/;.*/, ''))
      .join('; ');
    const body = new URLSearchParams({ username, password: PASSWORD });
    const submitted = await fetch(action, { method: 'POST', redirect: 'manual', headers: { cookie }, body });
    return String(submitted.headers.get('location'));
  });
}

test('with the example configuration, a person signs in to the web UI and switches groups', async () => {
  const tab = await open(`${sso.node.url}/ui/jobs`);

  await tab.getByRole('button', { name: /^Sign in with 127/ }).click();
  await fillLoginForm(tab, 'bob');
  await tab.getByRole('button', { name: 'bob, operator' }).click();
  await tab.getByRole('button', { name: 'Switch to /staff' }).click();

  await tab.getByRole('button', { name: 'bob, viewer' }).waitFor();
  assert.equal(tab.url(), `${sso.node.url}/ui/jobs`);
});

for (const isPasted of [false, true]) {
  test(`with the example configuration, carillon login works ${isPasted ? 'with a pasted code' : 'through a browser'}`, async (context) => {
    const env = { XDG_CONFIG_HOME: await temporaryDirectory(), BROWSER: 'true' };
    const [program, ...argv] = MAIN_COMMAND;
    const args = [...argv, 'login', sso.node.url, ...(isPasted ? ['--no-browser'] : [])];
    const child = spawn(program, args, { env: { PATH: process.env['PATH'], ...env }, timeout: 180_000 });
    context.after(() => child.kill());
    const closed = once(child, 'close');
    let stderr = '';
    child.stderr.on('data', (chunk) => {
      stderr += chunk;
    });

    const tab = await open(await until('login prints an address', async () => /^ {2}(http\S+)\n/m.exec(stderr)?.[1]));
    await fillLoginForm(tab, 'ann');
    const page = await tab.getByText(isPasted ? 'Paste this code' : 'Signed in as ann').textContent();
    if (isPasted) child.stdin.write(`${page?.trim().split('\n').at(-1)}\n`);

    assert.deepEqual(await closed, [0, null], stderr);
    assert.match((await carillon(['whoami'], env)).out, /^ROLE +admin$/m);
  });
}

test('neither a subgroup nor a realm role named ops gets the role of /ops', async () => {
  assert.match(await signIn('eve'), /not in any group .* these groups: \/sales\/ops$/);
  assert.match(await signIn('dan'), /not in any group .* no groups in the claim 'groups'/);
});

test('a group mapping without the leading slash grants nothing, and the error gives the right spelling', async () => {
  await configure({}, WITHOUT_SLASH);

  assert.match(await signIn('ann'), /roles in the SSO file has a different spelling of "\/ops"/);
  assert.match(await signIn('eve'), /not in any group .* these groups: \/sales\/ops$/);
});

test('Keycloak realm roles are received as groups without configuring a mapper', async () => {
  await configure({ ...WITHOUT_MAPPER, ...recipe('realm roles as groups') }, WITHOUT_SLASH);

  assert.equal(await signIn('dan'), 'dan: admin');
  assert.match(await signIn('ann'), /not in any group/);
});

test('the `realm_access.roles` claim works once it is added to the ID token, as the error message advises', async () => {
  await configure({ ...WITHOUT_MAPPER, ...recipe('the claim `realm_access.roles`') }, WITHOUT_SLASH);
  assert.match(await signIn('dan'), /no groups in the claim 'realm_access.roles'.* "Add to ID token"/);

  const scope = (await keycloak.admin<Resource[]>('GET', '/staff/client-scopes')).find(({ name }) => name === 'roles');
  const mapper = scope?.protocolMappers?.find(({ name }) => name === 'realm roles');
  const changed = { ...mapper, config: { ...mapper?.config, 'id.token.claim': 'true' } };
  await keycloak.admin('PUT', `/staff/client-scopes/${scope?.id}/protocol-mappers/models/${mapper?.id}`, changed);

  assert.equal(await signIn('dan'), 'dan: admin');
});

test('an email address is accepted as the user name only if it is verified', async () => {
  await configure(recipe('email addresses as names'));

  assert.equal(await signIn('bob'), 'bob@example.org: operator');
  assert.match(await signIn('ann'), /has not verified .* name_claim .* require_verified_email/);
});

for (const [mistake, misconfigure, advice] of [
  ['the scope groups', () => configure({ scopes: ['email', 'groups'] }), /invalid_scope.* change scopes/],
  ['a missing mapper', () => configure(WITHOUT_MAPPER), /add that claim to the ID token, or change groups_claim/],
  ['a wrong secret', () => sso.configure(EXAMPLE, 'another-secret'), /check client_id and client_secret_file/],
  ['a missing secret', () => sso.configure(EXAMPLE, null), /set client_secret_file/],
  ['a wrong realm', () => configure({ issuer: `${EXAMPLE.oidc['issuer']}-2` }), /check issuer/],
  ['a slash after the issuer', () => configure({ issuer: `${EXAMPLE.oidc['issuer']}/` }), /check issuer.*\/staff"/],
] as const) {
  test(`the error for ${mistake} names the setting`, async (context) => {
    await misconfigure();

    const message = await signIn('ann');

    context.diagnostic(message);
    assert.match(message, advice);
  });
}
