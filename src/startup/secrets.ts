/**
 * Reads and validates the secret files named in the settings. This happens first, so that a mistake fails the start
 * without side effects. NATS files are read again on every connection.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { chmod, type FileHandle, open, realpath, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { createSecureContext } from 'node:tls';
import type { CertificatePair } from '../api/transports/fastify-https.ts';
import { parseNatsAddress } from '../api/transports/nats-address.ts';
import { messageOf, type ValidationError } from '../base/errors.ts';
import type { JoinToken } from '../cluster/agents/join-token.ts';
import type { NatsEndpoint } from '../cluster/nats/nats-endpoint.ts';
import { caCertificateOf } from '../cluster/tls/worker-issuer.ts';
import { isUsedDirectory } from './directories.ts';
import { peerEndpoint } from './nats/managed-nats-config.ts';
import {
  deriveApiToken,
  type ParseResult,
  readCredentials,
  readKey,
  readPassword,
  readPem,
  readToken,
} from './secret-bytes.ts';
import { publicName } from './settings/renamed.ts';
import { type NodeSettings, SETTINGS, type SettingName } from './settings/table.ts';

export interface Secrets {
  /** Null if HTTP requires no authentication. */
  readonly apiToken: string | null;
  /** Empty if nodes do not authenticate each other. */
  readonly clusterKey: Uint8Array;
  /** Also accepted during key rotation. */
  readonly otherClusterKey?: Uint8Array;
  /** The CAs of `clusterKey` and `otherClusterKey`, in PEM. Empty without the key or with an external NATS. */
  readonly authorities: readonly string[];
  /** Only on an agent. */
  readonly joinToken?: JoinToken;
  /** Has no servers if `dev` was started without a NATS URL. */
  readonly nats: NatsEndpoint;
  /** Absent without `jetstream-url`. */
  readonly jetstream?: NatsEndpoint;
  readonly certificate?: CertificatePair;
  /** Warnings about world-readable files. */
  readonly warnings: readonly string[];
}

/** The paths of the secret files that were pipes, which cannot be read a second time. */
export const pipedFiles: Set<string> = new Set();

const FILE_BYTES_MAX = 65_536;
const OTHERS_READ = 0o004;
const OTHERS_SEARCH = 0o001;

/** Reads the files of the settings that are set. The returned `secrets` must not be used if `faults` is not empty. */
export async function checkSecrets(
  settings: Partial<NodeSettings>,
): Promise<{ readonly secrets: Secrets; readonly faults: readonly ValidationError[] }> {
  const files = new SecretFileReader();
  const ownToken = await files.read('api-token-file', settings.apiTokenFile, readToken);
  // An existing node only warns, so that it can always be restarted.
  const keyKind = isUsedDirectory(settings.dataDir ?? '') ? 'secret' : 'private';
  const clusterKey = await files.read('cluster-key-file', settings.clusterKeyFile, readKey, keyKind);
  const apiToken = clusterKey !== undefined && hasDerivedToken(settings) ? deriveApiToken(clusterKey) : ownToken;
  const otherKey = await files.read('other-cluster-key-file', settings.otherClusterKeyFile, readKey, keyKind);
  const password = await files.read('nats-password-file', settings.natsPasswordFile, readPassword);
  const creds = await files.read('nats-creds', settings.natsCreds, readCredentials);
  const caFile = await files.checkPem('nats-tls-ca', settings.natsTlsCa, 'public');
  const certFile = await files.checkPem('nats-tls-cert', settings.natsTlsCert, 'public');
  const keyFile = await files.checkPem('nats-tls-key', settings.natsTlsKey, 'secret');

  const certificate = await readCertificate(files, settings);
  const jetstream = await readJetstream(files, settings);

  const { natsUrl = '', natsPeers = [], natsUser = '' } = settings;
  const address: NatsEndpoint = natsUrl === '' ? { servers: [] } : parseNatsAddress(natsUrl);
  const isTls = address.tls !== undefined || caFile !== undefined || certFile !== undefined;
  const peers = natsPeers.length === 0 ? {} : peerEndpoint(natsPeers, clusterKey ?? NO_KEY);
  const caKeys = natsPeers.length === 0 ? [] : [clusterKey, otherKey].filter((key) => key !== undefined);
  const authorities: string[] = [];
  for (const key of caKeys) authorities.push(await caCertificateOf(key));
  const nats: NatsEndpoint = {
    servers: address.servers,
    ...(authorities.length === 0 ? {} : { tls: { ca: authorities, isOptional: settings.encryption !== 'required' } }),
    ...(isTls ? { tls: present({ caFile, certFile, keyFile }) } : {}),
    ...present({ user: natsUser === '' ? address.user : natsUser, password: password ?? address.password }),
    ...present({ token: address.token, creds }),
    ...(password === undefined ? {} : { passwordFile: settings.natsPasswordFile }),
    ...(creds === undefined ? {} : { credsFile: settings.natsCreds }),
    ...peers,
  };
  const { warnings, faults } = files;
  const keys = { clusterKey: clusterKey ?? NO_KEY, ...present({ otherClusterKey: otherKey }) };
  const secrets: Secrets = { apiToken: apiToken ?? null, ...keys, authorities, nats, warnings };
  return { secrets: { ...secrets, ...present({ certificate, jetstream }) }, faults };
}

async function readJetstream(
  files: SecretFileReader,
  { jetstreamUrl = '', jetstreamCreds: credsFile = '' }: Partial<NodeSettings>,
): Promise<NatsEndpoint | undefined> {
  const creds = await files.read('jetstream-creds', credsFile, readCredentials);
  if (jetstreamUrl !== '') return { ...parseNatsAddress(jetstreamUrl), ...(creds && { creds, credsFile }) };
  return creds && files.reject('jetstream-creds', credsFile, 'requires --jetstream-url');
}

export function hasDerivedToken({ apiTokenFile, join = [], insecureNoAuth }: Partial<NodeSettings>): boolean {
  return apiTokenFile === '' && join.length > 0 && insecureNoAuth !== true;
}

export type CertificateSettings = Partial<Pick<NodeSettings, 'httpTlsCert' | 'httpTlsKey'>>;

/** Returns undefined if no certificate is configured, or if it is invalid; errors are recorded in `files`. */
export async function readCertificate(
  files: SecretFileReader,
  { httpTlsCert = '', httpTlsKey = '' }: CertificateSettings,
): Promise<CertificatePair | undefined> {
  const cert = await files.read('http-tls-cert', httpTlsCert, readPem, 'public');
  const key = await files.read('http-tls-key', httpTlsKey, readPem);
  if (cert === undefined || key === undefined) return undefined;
  const why = certificateError({ cert, key });
  if (why === undefined) return { cert, key };
  const [name, message] = why;
  return files.reject(name, name === 'http-tls-key' ? httpTlsKey : httpTlsCert, message);
}

/** Checks the pair explicitly: OpenSSL would notice a key of another type (RSA or EC) only at the handshake. */
function certificateError(pair: CertificatePair): readonly ['http-tls-cert' | 'http-tls-key', string] | undefined {
  let key: KeyObject;
  try {
    key = createPrivateKey(pair.key);
  } catch (error) {
    const isLocked = (error as NodeJS.ErrnoException).code === 'ERR_MISSING_PASSPHRASE';
    return ['http-tls-key', isLocked ? 'is protected by a passphrase, which is not supported' : 'holds no private key'];
  }
  try {
    if (!new X509Certificate(pair.cert).checkPrivateKey(key)) return ['http-tls-key', 'belongs to another certificate'];
    createSecureContext(pair);
    return undefined;
  } catch (error) {
    return ['http-tls-cert', `contains no usable certificate (${messageOf(error)})`];
  }
}

export class SecretFileReader {
  readonly faults: ValidationError[] = [];
  readonly warnings: string[] = [];
  readonly #title: string | undefined;

  /** `title` replaces the setting's flag in warnings, for a path that is given inside the setting's file. */
  constructor(title?: string) {
    this.#title = title;
  }

  /** A world-readable file causes a warning if it is `secret`, and an error if it is `private`. */
  async read<Value>(
    name: SettingName,
    path: string | undefined,
    parse: (bytes: Uint8Array) => ParseResult<Value>,
    kind: 'private' | 'secret' | 'public' = 'secret',
  ): Promise<Value | undefined> {
    if (path === undefined || path === '') return undefined;
    const file = await readBounded(path);
    const reading = typeof file === 'string' ? file : file.bytes.length === 0 ? 'is empty' : parse(file.bytes);
    if (typeof reading === 'string') return this.reject(name, path, reading);
    // Secrets mounted by an orchestrator are visible only inside the container.
    const isMounted = path.startsWith('/run/secrets/');
    if (kind !== 'public' && typeof file === 'object' && file.isOpenToOthers && !isMounted) {
      if (kind === 'private' && !(await isOnReadOnlyMount(path)))
        return this.reject(name, path, 'can be read by every user of this machine: restrict it with chmod 600');
      this.warnings.push(
        `${this.#title ?? `--${publicName(name)}`} ${path}: every user of this machine can read it; chmod 600 would keep it secret`,
      );
    }
    return reading.value;
  }

  async checkPem(name: SettingName, path: string | undefined, kind: 'secret' | 'public'): Promise<string | undefined> {
    return (await this.read(name, path, readPem, kind)) === undefined ? undefined : path;
  }

  reject(name: SettingName, path: string, message: string): undefined {
    this.faults.push({ field: name, value: path, allowed: SETTINGS[name].allowed, message });
  }
}

interface SecretFile {
  readonly bytes: Uint8Array;
  readonly isOpenToOthers: boolean;
}

/** Reads a file up to a size limit, or returns an error text. It may be a pipe, whose size is not known in advance. */
async function readBounded(path: string): Promise<SecretFile | string> {
  let file: FileHandle | undefined;
  try {
    file = await open(path, 'r');
    const buffer = Buffer.alloc(FILE_BYTES_MAX + 1);
    let length = 0;
    while (length <= FILE_BYTES_MAX) {
      const { bytesRead } = await file.read(buffer, length, buffer.length - length, null);
      if (bytesRead === 0) break;
      length += bytesRead;
    }
    if (length > FILE_BYTES_MAX) return `has more than ${FILE_BYTES_MAX} bytes`;
    const bytes = new Uint8Array(buffer.subarray(0, length));
    if (!(await file.stat()).isFile()) pipedFiles.add(path);
    return { bytes, isOpenToOthers: await isOpenToOthers(file, path) };
  } catch (error) {
    const { code = String(error) } = error as NodeJS.ErrnoException;
    return REASONS.get(code) ?? `cannot be read (${code})`;
  } finally {
    await file?.close();
  }
}

/** A file is world-readable only if every parent directory is world-searchable too. */
async function isOpenToOthers(file: FileHandle, path: string): Promise<boolean> {
  const found = await file.stat();
  if (!found.isFile() || (found.mode & OTHERS_READ) === 0) return false;
  for (let below = await realpath(path); below !== dirname(below); below = dirname(below)) {
    if (((await stat(dirname(below))).mode & OTHERS_SEARCH) === 0) return false;
  }
  return true;
}

/** Sets the mode that the file already has. Unlike `access`, `chmod` checks the mount before the permissions. */
async function isOnReadOnlyMount(path: string): Promise<boolean> {
  return chmod(path, (await stat(path)).mode).then(
    () => false,
    ({ code }: NodeJS.ErrnoException) => code === 'EROFS',
  );
}

const REASONS: ReadonlyMap<string, string> = new Map([
  ['ENOENT', 'does not exist'],
  ['ENOTDIR', 'does not exist'],
  ['EACCES', 'may not be read by this user'],
  ['EISDIR', 'is a directory'],
]);

type Present<Fields> = { readonly [Key in keyof Fields]?: Exclude<Fields[Key], undefined> };

function present<Fields extends object>(fields: Fields): Present<Fields> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Present<Fields>;
}

const NO_KEY = new Uint8Array(0);
