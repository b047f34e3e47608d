/** A client for the Docker API, which Podman also implements: plain HTTP, usually over a Unix socket. */
import { existsSync, readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request as requestHttps } from 'node:https';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { StringDecoder } from 'node:string_decoder';
import { messageOf } from '../../../base/errors.ts';
import { http } from '../../../base/net/system-http.ts';
import { KEEP_ALIVE_PROBE_MS } from '../../../base/net/system-outgoing.ts';
import { AttemptFailure } from '../../attempt-failure.ts';
import type { RemoteWorkOptions } from '../common/remote-work-executor.ts';
import { BOOT_LABEL, nodeLabels, ofExecution } from './container-labels.ts';

type Environment = Readonly<Record<string, string | undefined>>;

export interface EngineAddress {
  readonly text: string;
  readonly socketPath?: string;
  readonly host?: string;
  readonly port?: number;
  /** A directory with `ca.pem`, `cert.pem` and `key.pem`. Absent without TLS. */
  readonly certificates?: string;
}

export interface EngineResponse {
  readonly status: number;
  readonly body: string;
}

/** The latest API version that was checked: https://docs.docker.com/reference/api/engine/version-history/ */
const API_MINOR = 55;
/** Maximum response size. A container list with labels is far smaller. */
const RESPONSE_BYTES_MAX = 16 * 1024 * 1024;

/** Finds the engine as `docker` does, then tries Podman's sockets. Returns undefined if there is none. */
export function findEngine(
  environment: Environment,
  exists: (path: string) => boolean = existsSync,
): EngineAddress | undefined {
  const {
    DOCKER_HOST: host = '',
    DOCKER_TLS_VERIFY: tls = '',
    XDG_RUNTIME_DIR: runtime,
    HOME: home = '',
  } = environment;
  const { DOCKER_CERT_PATH: certificates = join(home, '.docker') } = environment;
  if (host !== '') {
    const address = readAddress(host, tls === '' ? undefined : certificates);
    return address?.socketPath === undefined || exists(address.socketPath) ? address : undefined;
  }
  const own = runtime === undefined ? [] : [join(runtime, 'docker.sock'), join(runtime, 'podman/podman.sock')];
  const socketPath = ['/var/run/docker.sock', '/run/podman/podman.sock', ...own].find(exists);
  return socketPath === undefined ? undefined : { text: socketPath, socketPath };
}

function readAddress(text: string, certificates: string | undefined): EngineAddress | undefined {
  if (text.startsWith('unix://')) return { text, socketPath: text.slice('unix://'.length) };
  if (!/^(tcp|https?):\/\//.test(text) || !URL.canParse(text)) return undefined;
  const isSecure = certificates !== undefined || text.startsWith('https:');
  const url = new URL(text.replace(/^tcp:/, 'http:'));
  const port = Number(url.port) || (isSecure ? 2376 : 2375);
  return {
    text,
    host: url.hostname.replace(/^\[|\]$/g, ''),
    port,
    ...(certificates === undefined ? {} : { certificates }),
  };
}

/** The engine is unreachable. Its containers may still be running. */
export class EngineUnreachable extends AttemptFailure {}

export function messageIn(body: string): string | undefined {
  const message = /"message":\s*("(?:[^"\\]|\\.)*")/.exec(body)?.[1];
  return message === undefined ? undefined : String(JSON.parse(message));
}

export class ContainerEngine {
  readonly #address: EngineAddress;
  #version: string | undefined;

  constructor(address: EngineAddress) {
    this.#address = address;
  }

  /** Throws an `AttemptFailure` if the machine has no engine. */
  static find(environment: Environment = process.env): ContainerEngine {
    const address = findEngine(environment);
    if (address !== undefined) return new ContainerEngine(address);
    const host = environment['DOCKER_HOST'];
    const text =
      host === undefined
        ? 'this node has no Docker and no Podman'
        : `DOCKER_HOST ${host} is neither an existing socket (unix:///run/docker.sock) nor a host (tcp://host:2375)`;
    throw new AttemptFailure('no container engine', `container: ${text}`);
  }

  /** Sends `body` as JSON, or as a tar archive if it is a `Buffer`. May throw `EngineUnreachable`. */
  async ask(method: string, path: string, body?: unknown): Promise<EngineResponse> {
    const response = await this.open(method, path, body);
    const chunks: Buffer[] = [];
    let bytes = 0;
    try {
      for await (const chunk of response as AsyncIterable<Buffer>) {
        bytes += chunk.length;
        if (bytes <= RESPONSE_BYTES_MAX) chunks.push(chunk);
      }
    } catch (error) {
      throw this.#failure(error);
    }
    return { status: response.statusCode ?? 0, body: Buffer.concat(chunks).toString() };
  }

  /** Throws `EngineUnreachable` if the response is cut off. */
  async *lines(answer: IncomingMessage): AsyncGenerator<string> {
    try {
      yield* createInterface({ input: answer });
    } catch (error) {
      throw this.#failure(error);
    }
  }

  /** Resolves when the response headers arrive. */
  async open(
    method: string,
    path: string,
    body?: unknown,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<IncomingMessage> {
    this.#version ??= await this.#findVersion();
    return this.#send(method, `${this.#version}${path}`, body, headers);
  }

  /** Negotiates the API version: unversioned paths are deprecated, and the engine rejects unknown versions. */
  async #findVersion(): Promise<string> {
    const response = await this.#send('GET', '/_ping', undefined, {});
    response.resume();
    const minor = /^1\.(\d+)$/.exec(String(response.headers['api-version']))?.[1];
    return minor === undefined ? '' : `/v1.${Math.min(Number(minor), API_MINOR)}`;
  }

  #send(
    method: string,
    path: string,
    body: unknown,
    headers: Readonly<Record<string, string>>,
  ): Promise<IncomingMessage> {
    const { certificates, text: _text, ...target } = this.#address;
    const request = certificates === undefined ? http.request : requestHttps;
    const isArchive = Buffer.isBuffer(body);
    const payload = isArchive ? body : body === undefined ? '' : JSON.stringify(body);
    return new Promise((resolve, reject) => {
      const sent = request(
        {
          ...target,
          ...(certificates === undefined ? {} : filesIn(certificates)),
          ...{ method, path, agent: false },
          headers: {
            host: 'docker',
            ...(body === undefined ? {} : { 'content-type': isArchive ? 'application/x-tar' : 'application/json' }),
            'content-length': Buffer.byteLength(payload),
            ...headers,
          },
        },
        resolve,
      );
      // The connection is idle while a container runs.
      sent.setSocketKeepAlive(true, KEEP_ALIVE_PROBE_MS);
      sent.on('error', (error) => reject(this.#failure(error)));
      sent.end(payload);
    });
  }

  async removeAll(
    labels: Readonly<Record<string, string>>,
    matches: (labels: Readonly<Record<string, string>>) => boolean = () => true,
  ): Promise<void> {
    const label = Object.entries(labels).map(([name, value]) => `${name}=${value}`);
    const { status, body } = await this.ask(
      'GET',
      `/containers/json?all=1&filters=${encodeURIComponent(JSON.stringify({ label }))}`,
    );
    if (status !== 200) return;
    const found = JSON.parse(body) as readonly {
      readonly Id: string;
      readonly Labels: Readonly<Record<string, string>>;
    }[];
    for (const { Id: id } of found.filter(({ Labels: own }) => matches(own))) await this.remove(id);
  }

  async remove(id: string): Promise<void> {
    await this.ask('DELETE', `/containers/${id}?force=1&v=1`);
  }

  #failure(error: unknown): EngineUnreachable {
    return new EngineUnreachable(
      'no container engine',
      `container: ${this.#address.text} does not answer: ${messageOf(error)}`,
    );
  }
}

function filesIn(folder: string) {
  const [ca, cert, key] = ['ca', 'cert', 'key'].map((name) => readFileSync(join(folder, `${name}.pem`)));
  return { ca, cert, key };
}

/** Demultiplexes Docker's output stream until it ends. Each frame has an 8-byte header that ends with its length. */
export async function copyOutput(stream: AsyncIterable<Buffer>, write: (text: string) => void): Promise<void> {
  const decoders = new Map<number, StringDecoder>();
  let rest: Buffer = Buffer.alloc(0);
  let [left, kind] = [0, 0];
  try {
    for await (const chunk of stream) {
      rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
      while (rest.length >= (left === 0 ? 8 : 1)) {
        if (left === 0) {
          [kind, left, rest] = [rest[0] ?? 0, rest.readUInt32BE(4), rest.subarray(8)];
          continue;
        }
        const part = rest.subarray(0, left);
        const decoder = decoders.getOrInsertComputed(kind, () => new StringDecoder());
        write(decoder.write(part));
        [left, rest] = [left - part.length, rest.subarray(part.length)];
      }
    }
  } catch {
    // The engine is gone. The wait for the container also fails and reports the cause.
  }
  for (const decoder of decoders.values()) write(decoder.end());
}

/** Returns the node's container cleanup functions. `environment` is that of the process that runs containers. */
export function containerRemoval(
  environment: Readonly<Record<string, string | undefined>>,
): Required<Pick<RemoteWorkOptions, 'remove' | 'removeOld'>> {
  const { node, boot } = nodeLabels(environment);
  const isOld = (labels: Readonly<Record<string, string>>): boolean => labels[BOOT_LABEL] !== boot[BOOT_LABEL];
  return {
    remove: async ({ execution }) =>
      ContainerEngine.find(environment).removeAll({ ...ofExecution(execution), ...node }),
    removeOld: async () => ContainerEngine.find(environment).removeAll(node, isOld),
  };
}
