/** The example and the recipes of `docs/access.md`, and a node to try them on. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type DevNode, startNode, temporaryDirectory, until } from './dev-node.ts';
import { freePort } from './free-port.ts';
import { projectRoot } from './project-root.ts';

export type Settings = Readonly<Record<string, unknown>>;

export interface SsoFile {
  readonly oidc: Settings;
  readonly roles: readonly Settings[];
}

const GUIDE = readFileSync(join(projectRoot(), 'docs/access.md'), 'utf8');

export const EXAMPLE: SsoFile = JSON.parse(/```json\n(.*?)```/s.exec(GUIDE)?.[1] ?? '');

/** Returns the `oidc` keys in the table row that starts with `title`. */
export function recipe(title: string): Settings {
  const row = GUIDE.split('\n').find((line) => line.startsWith(`| ${title}`));
  const keys = /`(".+?)`/.exec(row ?? '')?.[1];
  assert.ok(keys !== undefined, `the guide has no recipe for ${title}`);
  return JSON.parse(`{${keys}}`);
}

export interface SsoNode {
  readonly node: DevNode;
  /** Reloads the SSO file. The issuer keeps its path, and gets the origin of the test's provider. */
  configure(file: SsoFile, clientSecret: string | null): Promise<void>;
  /** Returns `USER: ROLE`, or the error message. `authorize` plays the browser, and returns the provider's redirect. */
  signIn(authorize: (url: string) => Promise<string>, fields?: object): Promise<string>;
}

export async function startSsoNode(providerOrigin: string): Promise<SsoNode> {
  const [directory, address] = [await temporaryDirectory(), `127.0.0.1:${await freePort()}`];
  const [ssoFile, secretFile, tokenFile] = [
    join(directory, 'sso.json'),
    join(directory, 'secret'),
    join(directory, 'token'),
  ];
  const write: SsoNode['configure'] = async ({ oidc, roles }, clientSecret) => {
    const issuer = String(oidc['issuer']).replace(/^https:\/\/[^/]+/, providerOrigin);
    const local = { issuer, client_secret_file: clientSecret === null ? undefined : secretFile };
    await writeFile(secretFile, `${clientSecret ?? ''}\n`, { mode: 0o600 });
    await writeFile(ssoFile, JSON.stringify({ oidc: { ...oidc, ...local }, roles }));
  };
  await write(EXAMPLE, null);
  await writeFile(tokenFile, 'a-token-that-nobody-guesses', { mode: 0o600 });
  const args = ['--http-addr', address, '--public-url', `http://${address}`, '--sso-file', ssoFile];
  const node = await startNode('dev', { args: [...args, '--api-token-file', tokenFile] });
  const reloads = (): number => node.log().split('reloaded the SSO file').length;
  return {
    node,
    async configure(file, clientSecret) {
      const reloadsBefore = reloads();
      await write(file, clientSecret);
      process.kill(node.pid, 'SIGHUP');
      await until('the SSO file is reloaded', async () => reloads() > reloadsBefore || undefined);
    },
    async signIn(authorize, fields = {}) {
      const started = (await node.call('POST', '/v1/sign-in/start', { body: fields })).body;
      if (started['url'] === undefined) return String(started['detail']);
      const body = { flow: started['flow'], response: new URL(await authorize(String(started['url']))).search };
      const { token, user, detail } = (await node.call('POST', '/v1/sign-in/finish', { body })).body;
      if (token === undefined) return String(detail);
      const whoami = await node.call('GET', '/v1/whoami', { headers: { authorization: `Bearer ${token}` } });
      return `${user}: ${whoami.body['role']}`;
    },
  };
}
