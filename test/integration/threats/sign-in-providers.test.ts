/** The provider recipes of `docs/access.md`, against a mock of each provider's documented behaviour. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { authorizeAtMock, type Behaviour, type MockProvider, startMockProvider } from '../../helpers/mock-provider.ts';
import { recipe, type Settings, type SsoNode, startSsoNode } from '../../helpers/sso-guide.ts';

const email = 'ann@example.org';
const SIGNED_IN = `${email}: operator`;
const PROVIDERS = {
  'Microsoft Entra ID': {
    issuerPath: '/TENANT_ID/v2.0',
    clientId: '00001111-aaaa-2222-bbbb-3333cccc4444',
    clientSecret: 'a~test.secret_1',
    idToken: { email, preferred_username: email, roles: ['ops'], _claim_names: { groups: 'src1' } },
    userInfo: { email },
  },
  Authentik: {
    issuerPath: '/application/o/SLUG/',
    clientId: 'carillon',
    clientSecret: 'testsecret',
    idToken: { email, email_verified: false, groups: ['ops'] },
  },
  Google: {
    issuerPath: '',
    clientId: '1-a.apps.googleusercontent.com',
    clientSecret: 'GOCSPX-test_secret',
    idToken: { email, email_verified: true, hd: 'example.org' },
  },
  GitLab: {
    issuerPath: '',
    clientId: '0a1b2c',
    clientSecret: 'gloas-test',
    idToken: { email, email_verified: true, groups_direct: ['acme'] },
    userInfo: { groups: ['acme', 'acme/ops'] },
  },
} satisfies Record<string, Behaviour>;
const roles = ['ops', 'example.org', 'acme/ops'].map((group) => ({ group, role: 'operator' }));

let provider: MockProvider;
let sso: SsoNode;

before(async () => {
  provider = await startMockProvider(PROVIDERS.Google);
  sso = await startSsoNode(provider.origin);
});

after(async () => {
  await sso?.node.stop();
  provider?.stop();
});

/** Follows the provider's recipe, with changes to the SSO file and to the provider. */
async function signIn(
  name: keyof typeof PROVIDERS,
  settings: Settings = {},
  changes: Partial<Behaviour> = {},
): Promise<string> {
  provider.behaviour = { ...PROVIDERS[name], ...changes };
  const { clientId, clientSecret } = provider.behaviour;
  await sso.configure({ oidc: { ...recipe(name), client_id: clientId, ...settings }, roles }, clientSecret);
  return sso.signIn(authorizeAtMock);
}

for (const name of Object.keys(PROVIDERS) as (keyof typeof PROVIDERS)[]) {
  test(`the documented configuration for ${name} signs a user in`, async () => {
    assert.equal(await signIn(name), SIGNED_IN);
  });
}

test('an unverified email address cannot identify a person, unless require_verified_email is false', async () => {
  const refusal = /has not verified .* name_claim .* require_verified_email/;

  assert.match(await signIn('Authentik', { require_verified_email: undefined }), refusal);
  assert.match(await signIn('Microsoft Entra ID', { name_claim: undefined }), refusal);
  assert.equal(await signIn('Microsoft Entra ID', { name_claim: undefined, require_verified_email: false }), SIGNED_IN);
});

test('a group cannot get the role of a group with a similar name or path', async () => {
  const memberOf = (...groups: string[]) => signIn('GitLab', {}, { userInfo: { groups } });

  assert.match(await memberOf('/a/ops', 'ops/a', 'other/ops'), /not in any group .*: \/a\/ops, ops\/a, other\/ops$/);
  assert.match(await memberOf('Ops'), /not in any group .* roles in the SSO file has a different spelling of "Ops"/);
  assert.match(await memberOf('/ops'), /not in any group .* a different spelling of "\/ops"/);
  assert.match(await sso.signIn(authorizeAtMock, { group: 'ops' }), /not in the group ops.* these groups: \/ops/);
});

test('a Google account outside the Workspace gets no role from the domain of its email address', async () => {
  const outcome = await signIn('Google', {}, { idToken: { email, email_verified: true } });

  assert.match(outcome, /no groups in the claim 'hd'.* groups_claim or scopes/);
});

test('sign-in errors about an OAuth scope or a missing groups claim mention the setting to change', async () => {
  assert.match(await signIn('GitLab', { scopes: ['groups'] }), /invalid_scope.* change scopes .*: openid, groups$/);
  assert.match(await signIn('Microsoft Entra ID', { groups_claim: undefined }), /too many.* groups_claim/);
});

test('the error for a wrong issuer names the setting, and the right value if the provider gives one', async () => {
  const issuer = 'https://authentik.example.org/application/o/SLUG';

  assert.match(await signIn('Authentik', { issuer }), /check issuer .* gives as "http:\S+\/SLUG\/"/);
  assert.match(await signIn('Authentik', { issuer: `${issuer}-2/` }), /check issuer in the SSO file\. /);
});

test('the error for a rejected client suggests client_auth, which works for a secret that must be encoded', async () => {
  const clientSecret = 'with+odd/characters';

  for (const form of [{}, { challenge: 'Basic realm="a"' }, { challenge: 'Bearer error="invalid_client"' }]) {
    const outcome = await signIn('GitLab', {}, { clientSecret, ...form });
    assert.match(outcome, /client_id and client_secret_file .* client_auth to client_secret_post$/);
  }
  assert.equal(await signIn('GitLab', { client_auth: 'client_secret_post' }, { clientSecret }), SIGNED_IN);
});
