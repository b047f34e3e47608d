/** A kubeconfig's `auth-provider` `gcp` or `azure`. From version 2, the Kubernetes library ignores both. */
import { exec } from 'node:child_process';
import { promisify } from 'node:util';
import type { KubeConfig, User } from '@kubernetes/client-node';

type Authenticator = Parameters<KubeConfig['addAuthenticator']>[0];
type ProviderConfig = Record<string, string | undefined>;

const COMMAND_TIMEOUT_MS = 30_000;

export const cloudAuthProvider: Authenticator = {
  isAuthProvider: (user: User): boolean => ['gcp', 'azure'].includes(user.authProvider?.name),
  async applyAuthentication(user, options): Promise<void> {
    const config: ProviderConfig = user.authProvider.config ?? {};
    if (!config['access-token'] || expiryMsOf(config) < Date.now()) await renewToken(config);
    options.headers = { ...options.headers, Authorization: `Bearer ${config['access-token']}` };
  },
};

/** NaN if the token does not expire. */
function expiryMsOf({ expiry, 'expires-on': seconds }: ProviderConfig): number {
  return expiry ? Date.parse(expiry) : Number.parseInt(seconds ?? '', 10) * 1_000;
}

/** Keeps the new token in `config`, and leaves the file unchanged. */
async function renewToken(config: ProviderConfig): Promise<void> {
  const { 'cmd-path': program, 'cmd-args': args = '' } = config;
  if (!program)
    throw new Error("the kubeconfig's token has expired, and its auth-provider has no cmd-path to renew it");
  const { stdout } = await promisify(exec)(`"${program}" ${args}`, { timeout: COMMAND_TIMEOUT_MS });
  const output: unknown = JSON.parse(stdout);
  const token = textAt(output, config['token-key']);
  if (!token) throw new Error(`the output of ${program} has no token at the auth-provider's token-key`);
  Object.assign(config, { 'access-token': token, expiry: textAt(output, config['expiry-key']) });
}

/** Follows a path such as `{.credential.access_token}`. */
function textAt(document: unknown, path = ''): string | undefined {
  let value = document;
  for (const key of path.match(/[^{}.[\]'"]+/g) ?? []) value = (value as Record<string, unknown> | undefined)?.[key];
  return typeof value === 'string' ? value : undefined;
}
