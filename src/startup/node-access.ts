/** Builds what a server authenticates requests with: its tokens and, with `--sso-file`, single sign-on. */
import { People } from '../api/access/people.ts';
import { TokenCache } from '../api/access/token-cache.ts';
import type { Access, SecretKey } from '../api/request.ts';
import type { ServerBackend } from '../api/server-backend.ts';
import { OidcClient } from '../api/sign-in/oidc-client.ts';
import type { Clock } from '../base/clock.ts';
import { rateLimited } from '../base/log/rate-limited.ts';
import type { Log } from '../base/telemetry.ts';
import type { ConfigReloader } from './config-reload.ts';
import type { NodeSettings } from './settings/table.ts';

interface AccessOptions {
  readonly settings: NodeSettings;
  readonly renewal: ConfigReloader;
  readonly log: Log;
  readonly secretKey?: SecretKey | undefined;
  readonly exposedNodes?: Access['exposedNodes'];
}

const WARNINGS_PER_MINUTE = 10;

export function createAccess(
  { settings, renewal, log, secretKey, exposedNodes }: AccessOptions,
  backend: ServerBackend,
  clock: Clock,
): Access {
  const tokens = new TokenCache(backend, () => backend.records('sign-out'));
  // The NATS of `dev` has a login of its own, which matters once HTTP requires a token.
  const ownsNats = settings.natsPeers.length > 0 || (settings.natsUrl === '' && renewal.apiToken === null);
  const access = { tokens, apiToken: renewal.apiToken, natsRole: settings.natsRole, ownsNats, exposedNodes };
  if (renewal.sso === undefined) return access;
  const people = new People({ config: renewal.sso, box: secretKey?.box ?? null, cluster: settings.cluster, tokens });
  renewal.onSso((config) => people.reload(config));
  const limited = rateLimited(log, clock, WARNINGS_PER_MINUTE);
  return { ...access, sso: { people, provider: new OidcClient(), backend, log: limited } };
}
