import { existsSync, readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { type RequestOptions, request as requestHttps } from 'node:https';
import { homedir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { KubeConfig } from '@kubernetes/client-node';
import { messageOf } from '../../../base/errors.ts';
import { http } from '../../../base/net/system-http.ts';
import { KEEP_ALIVE_PROBE_MS } from '../../../base/net/system-outgoing.ts';
import { retryAfterMs } from '../../../base/net/system-retry-after.ts';
import { AttemptFailure } from '../../attempt-failure.ts';
import { yamlAsJson } from './lenient-yaml.ts';
import { cloudAuthProvider } from './system-auth-provider.ts';

/** Request timeout. Logs and watches have none, because they last as long as the work. */
const REQUEST_TIMEOUT_MS = 30_000;
const RETRY_MS = 1_000;
const RETRY_MS_MAX = 60_000;

export class ApiRejection extends AttemptFailure {
  readonly status: number;

  constructor(status: number, message: string) {
    super('refused', message);
    this.status = status;
  }
}

/** The API server is temporarily unavailable. The Job's state is unknown. */
export class ApiUnavailable extends AttemptFailure {
  /** Retry delay, from `Retry-After` if present. */
  readonly againMs: number;
  /** True if the server sent a response, so the address is valid. */
  readonly isThere: boolean;

  constructor(reason: string, message: string, againMs: number | null = null) {
    super(reason, message);
    this.againMs = againMs ?? RETRY_MS;
    this.isThere = againMs !== null;
  }
}

/** Retries `ask` while the API server is unavailable, until `signal` aborts or `isTransient` returns false. */
export async function retryWhileUnavailable<Answer>(
  signal: AbortSignal,
  ask: () => Promise<Answer>,
  isTransient: (failure: ApiUnavailable) => boolean = () => true,
): Promise<Answer> {
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      if (!(error instanceof ApiUnavailable) || !isTransient(error) || signal.aborted) throw error;
      await pause(error.againMs, undefined, { signal }).catch(() => {});
    }
  }
}

/** A minimal Kubernetes client that uses the credentials of a kubeconfig or of the node's pod. */
export class KubernetesApi {
  readonly #config: KubeConfig;
  readonly #server: URL;

  constructor(options: Parameters<typeof findCluster>[0]) {
    const { config, server } = findCluster(options);
    this.#config = config;
    this.#server = server;
  }

  get namespace(): string {
    return this.#config.getContextObject(this.#config.getCurrentContext())?.namespace ?? 'default';
  }

  /** Returns undefined if the object does not exist. Throws an `AttemptFailure` for other errors. */
  async ask<Answer>(method: string, path: string, body?: unknown): Promise<Answer | undefined> {
    let answer = '';
    for await (const text of this.#open(method, path, body, AbortSignal.timeout(REQUEST_TIMEOUT_MS))) answer += text;
    return answer === '' ? undefined : (JSON.parse(answer) as Answer);
  }

  /** Streams a long-running response. The stream is empty if the object does not exist. */
  read(path: string, signal: AbortSignal): AsyncIterable<string> {
    return this.#open('GET', path, undefined, signal);
  }

  async *#open(method: string, path: string, body: unknown, signal: AbortSignal): AsyncGenerator<string> {
    try {
      const response = (await this.#send(method, path, body, signal)).setEncoding('utf8');
      const { statusCode: status = 0, headers } = response;
      if (status >= 200 && status < 300) return yield* response as AsyncIterable<string>;
      const answer = await text(response);
      if (status === 404 && method !== 'POST') return;
      const message = /^\s*\{/.test(answer) ? (JSON.parse(answer) as { readonly message?: string }).message : answer;
      const description = `kubernetes: ${method} ${path}: ${status} ${message ?? ''}`;
      if (status !== 429 && status < 500) throw new ApiRejection(status, description);
      throw new ApiUnavailable('refused', description, retryMsOf(headers['retry-after']));
    } catch (error) {
      if (error instanceof AttemptFailure) throw error;
      throw new ApiUnavailable('no cluster', `kubernetes: ${this.#server.origin}: ${messageOf(error)}`);
    }
  }

  /** Resolves when the response headers arrive. */
  async #send(method: string, path: string, body: unknown, signal: AbortSignal): Promise<IncomingMessage> {
    const payload = body === undefined ? '' : JSON.stringify(body);
    const options: RequestOptions = {
      method,
      signal,
      headers: { 'content-type': 'application/json', 'content-length': Buffer.byteLength(payload) },
    };
    await this.#config.applyToHTTPSOptions(options);
    const request = this.#server.protocol === 'http:' ? http.request : requestHttps;
    const url = new URL(`${this.#server.pathname.replace(/\/$/, '')}${path}`, this.#server);
    return new Promise((resolve, reject) => {
      const sent = request(url, options, resolve);
      sent.setSocketKeepAlive(true, KEEP_ALIVE_PROBE_MS);
      sent.on('error', reject);
      sent.end(payload);
    });
  }
}

/** Kubernetes sends whole seconds. */
function retryMsOf(header: string | undefined): number {
  return Math.min(RETRY_MS_MAX, Math.max(RETRY_MS, retryAfterMs(header, Date.now()) ?? 0));
}

/** Present in every pod that has a service account. */
const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount/token';

/** Finds the cluster as `kubectl` does. Throws an `AttemptFailure` if there is none; the library would use localhost. */
export function findCluster({ kubeconfig, context }: { readonly kubeconfig: string; readonly context: string }): {
  readonly config: KubeConfig;
  readonly server: URL;
} {
  const named = kubeconfig || process.env['KUBECONFIG'] || join(homedir(), '.kube', 'config');
  try {
    const files = named.split(delimiter).filter((path) => existsSync(path));
    if (files.length === 0 && (kubeconfig !== '' || !existsSync(ACCOUNT))) throw new Error(`there is no ${named}`);
    const config = files.length === 0 ? ofThisPod() : merged(files);
    if (context !== '') config.setCurrentContext(context);
    const server = config.getCurrentCluster()?.server;
    if (server === undefined) throw new Error(`${named} has no context ${config.getCurrentContext() || '(current)'}`);
    return { config, server: new URL(server) };
  } catch (error) {
    throw new AttemptFailure('no cluster', `kubernetes: no cluster is configured: ${messageOf(error)}`);
  }
}

function ofThisPod(): KubeConfig {
  const config = new KubeConfig();
  config.loadFromCluster();
  return config;
}

/** Merges kubeconfig files. The first one to define a name or the current context wins. */
function merged(files: readonly string[]): KubeConfig {
  const all = files.map((file) => {
    const config = new KubeConfig();
    config.loadFromString(yamlAsJson(readFileSync(file, 'utf8')));
    config.makePathsAbsolute(dirname(file));
    return config;
  });
  const config = new KubeConfig();
  config.addAuthenticator(cloudAuthProvider);
  config.loadFromOptions({
    clusters: firstOfName(all.flatMap(({ clusters }) => clusters)),
    users: firstOfName(all.flatMap(({ users }) => users)),
    contexts: firstOfName(all.flatMap(({ contexts }) => contexts)),
    currentContext: all.map((one) => one.getCurrentContext()).find(Boolean) ?? '',
  });
  return config;
}

function firstOfName<Item extends { readonly name: string }>(items: readonly Item[]): Item[] {
  return items.filter(({ name }, at) => items.findIndex((item) => item.name === name) === at);
}
