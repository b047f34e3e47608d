/** Start-up helpers for all node commands: configuration, HTTP address, fatal errors and encryption keys. */

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { hostname } from 'node:os';
import { join } from 'node:path';
import type { SecretKey } from '../api/request.ts';
import type { ServerBackend } from '../api/server-backend.ts';
import type { Timer } from '../base/clock.ts';
import { CodedError, messageOf, stackOf } from '../base/errors.ts';
import { exitWithCode } from '../base/process/system-native-work.ts';
import { SystemClock } from '../base/system-clock.ts';
import type { Log } from '../base/telemetry.ts';
import { SecretBox } from '../cluster/secret-box.ts';
import type { Disk } from '../store/disk.ts';
import { firstSettings } from './cluster-settings.ts';
import { NODE_EXIT_CODES } from './exit-codes.ts';
import type { Secrets } from './secrets.ts';
import type { ServerSettings } from './settings/read-settings.ts';
import type { HttpAddress, NodeSettings } from './settings/table.ts';

export type StopProcess = (error: unknown, actor: string) => void;

const FACTS_MS = 1_000;

export function stopProcessWith(log: Log): StopProcess {
  return (error, actor) => {
    const code = error instanceof CodedError ? error.code : 'internal';
    // Only bugs need a stack trace; for other errors the message is enough.
    const stack = code === 'internal' && error instanceof Error ? { stack: stackOf(error) } : {};
    log.error(`${actor} failed, the node stops: ${messageOf(error)}`, { code, ...stack });
    exitWithCode(NODE_EXIT_CODES[code] ?? 1);
  };
}

export function mint(): string {
  return randomBytes(16).toString('hex');
}

/** Returns the machine's boot ID. If there is none, every node start is treated as a reboot. */
function machineBoot(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  } catch {
    return mint();
  }
}

export function nodeConfig(settings: Omit<ServerSettings, 'http'>, version: string) {
  const { nodeName, cluster, tags, slots, otelEndpoint } = settings;
  const minFreeBytes = settings.minFreeMib * 2 ** 20;
  return {
    nodeName,
    cluster,
    tags,
    slots,
    minFreeBytes,
    settings: firstSettings(settings),
    ...(settings.surviveRestarts ? { outlivedMs: settings.restartMs } : {}),
    isTraced: otelEndpoint !== '' && process.env['OTEL_SDK_DISABLED']?.toLowerCase() !== 'true',
    version,
    heldLevel: settings.heldLevel ?? undefined,
    machineBoot: machineBoot(),
  };
}

export interface ReservedAddress extends HttpAddress {
  /** Call immediately before listening on the address. */
  release(): void;
}

/**
 * Checks that the HTTP port is free, so that a node does not form a cluster and only then fail to listen. For port 0,
 * reserves a free port, because a node advertises its address before it listens.
 */
export function reserveAddress({ host, port }: HttpAddress): Promise<ReservedAddress> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EADDRINUSE') return resolve({ host, port, release() {} });
      reject(
        new CodedError('address-in-use', `${host}:${port} is in use: choose another --http-addr`, { cause: error }),
      );
    });
    server.listen({ host, port }, () => {
      const address = server.address();
      if (port === 0 && typeof address === 'object' && address !== null) {
        server.unref();
        return resolve({ host, port: address.port, release: () => void server.close() });
      }
      server.close(() => resolve({ host, port, release() {} }));
    });
  });
}

/** Returns the address shown in the member list. A wildcard address is replaced by the host name. */
export function advertisedAddress(
  { advertise }: Pick<NodeSettings, 'advertise'>,
  { host, port }: HttpAddress,
  hostName = hostname(),
): string {
  if (advertise !== null) return addressText(advertise);
  return addressText({ host: WILDCARDS.has(host) ? hostName : host, port });
}

const WILDCARDS: ReadonlySet<string> = new Set(['0.0.0.0', '::']);

function addressText({ host, port }: HttpAddress): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Periodically refreshes the state that the API backend caches. Await the returned stop function before closing it. */
export function keepFactsFresh(backend: ServerBackend, onStopProcess: StopProcess): () => Promise<void> {
  const clock = new SystemClock();
  let reading: Promise<void> | null = null;
  let timer: Timer;
  const read = () => {
    timer = clock.after(FACTS_MS, read, FACTS_MS / 10);
    reading ??= backend.refreshFacts().then(
      () => {
        reading = null;
      },
      (error: unknown) => onStopProcess(error, 'facts'),
    );
  };
  read();
  return async () => {
    timer.cancel();
    await reading;
  };
}

/** Returns the key that encrypts job secrets, or undefined if the node has no cluster key. */
export function clusterSecretKey({ clusterKey, otherClusterKey }: Secrets): SecretKey | undefined {
  if (clusterKey.length === 0) return undefined;
  return {
    box: new SecretBox([clusterKey, ...(otherClusterKey === undefined ? [] : [otherClusterKey])]),
    warnings: [],
  };
}

const SECRETS_KEY_FILE = 'secrets.key';

/** `dev` has no cluster key, so it generates a key and stores it next to the encrypted data, with a warning. */
export async function devSecretKey(disk: Disk): Promise<SecretKey> {
  const found = await disk.readFile(SECRETS_KEY_FILE);
  const key = found ?? randomBytes(32);
  if (found === undefined) await disk.replaceFile(SECRETS_KEY_FILE, key);
  const place = join(disk.label, SECRETS_KEY_FILE);
  return {
    box: new SecretBox([key]),
    warnings: [`its encryption key is stored in ${place}: anyone who can read that directory can read the secret`],
  };
}
