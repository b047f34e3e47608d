/** The `gcppubsub` executor: publishes one message to a Google Cloud Pub/Sub topic. */

import { type AuthClient, GoogleAuth, gaxios, JWT } from 'google-auth-library';
import { messageOf } from '../../base/errors.ts';
import { outboundFetch } from '../../base/net/system-outbound-fetch.ts';
import { ProxyError } from '../../base/net/system-proxy-connection.ts';
import { currentProxy } from '../../base/net/system-proxy-settings.ts';
import type { GCPPUBSUB } from '../../jobs/executor-kinds/gcppubsub-kind.ts';
import type { OptionValues } from '../../jobs/options/option.ts';
import { AttemptFailure } from '../attempt-failure.ts';
import type { ClientContext } from './common/client-context.ts';

type Options = OptionValues<typeof GCPPUBSUB.options>;

export async function run(options: Options, { signal, log }: ClientContext): Promise<void> {
  const { project, topic, data, attributes } = options;
  // As in Google's libraries, this selects an emulator, which needs no credentials.
  const emulator = process.env['PUBSUB_EMULATOR_HOST'] ?? '';
  const server = emulator === '' ? 'https://pubsub.googleapis.com' : `http://${emulator}`;
  const sender = emulator === '' ? await signIn(project) : new gaxios.Gaxios(transport());
  const name = `projects/${encodeURIComponent(project)}/topics/${encodeURIComponent(topic)}`;
  try {
    const answer = await sender.request<{ readonly messageIds?: readonly string[] }>({
      url: `${server}/v1/${name}:publish`,
      method: 'POST',
      data: { messages: [{ data, attributes }] },
      signal,
    });
    log(`published to ${topic} as message ${answer.data.messageIds?.[0]}`);
  } catch (error) {
    const reason = isUnsent(error) ? 'not sent' : 'not confirmed';
    throw new AttemptFailure(reason, `gcppubsub: ${server}: ${refusalOf(error) ?? messageOf(error)}`);
  }
}

/** Uses Application Default Credentials, from the node's environment or the machine's identity. */
export async function signIn(project: string): Promise<AuthClient> {
  try {
    // Pass the project so that the library does not search for one.
    const auth = new GoogleAuth({
      projectId: project,
      scopes: 'https://www.googleapis.com/auth/pubsub',
      clientOptions: { transporterOptions: transport() },
    });
    const client = await auth.getClient();
    // Like Google's own clients, use a self-signed JWT instead of fetching a token.
    if (client instanceof JWT) client.useJWTAccessWithScope = true;
    return client;
  } catch (error) {
    throw new AttemptFailure('no credentials', `gcppubsub: ${messageOf(error)}`);
  }
}

/** Without a `proxy` setting, Google's library applies `HTTPS_PROXY` by itself. */
function transport(): gaxios.GaxiosOptions {
  const { http, https } = currentProxy();
  return (http ?? https) === null ? {} : { fetchImplementation: outboundFetch as typeof fetch };
}

/** Returns Google's error message, instead of `Request failed with status code 404`. */
function refusalOf(error: unknown): string | undefined {
  if (!(error instanceof gaxios.GaxiosError)) return undefined;
  const { error: refusal } = (error.response?.data ?? {}) as { readonly error?: { readonly message?: string } };
  return refusal?.message;
}

/** True if Google rejected the message or no connection could be made. */
function isUnsent(error: unknown): boolean {
  if (!(error instanceof gaxios.GaxiosError)) return false;
  if (error.cause instanceof ProxyError) return true;
  const { status = 0, code = '' } = error;
  return (status >= 400 && status < 500) || NO_CONNECTION.has(String(code));
}

const NO_CONNECTION = new Set(['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'EHOSTUNREACH', 'ENETUNREACH']);
