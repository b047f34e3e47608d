/**
 * The interface of the frozen server, which runs every directory and cluster in data format 1. It is loaded into the
 * node's process, and shares no modules with it (docs/internals/data-formats.md).
 *
 *   start ──► frozen server ──switch entry──► halted ──convert──► handOver ──► current server
 *
 * These types describe code that cannot change. If an imported type changes, adapt the values in this folder.
 */

import type { HttpServer } from '../api/transports/fastify-server.ts';
import type { HeldService } from '../api/transports/nats-service.ts';
import type { Log } from '../base/telemetry.ts';
import type { Executor } from '../executors/executor.ts';
import type { DetachedNats } from './nats-contract.ts';

/** Its functions reject with a `CodedError` of the frozen server's own class. */
export interface FrozenServer {
  /** Runs `carillon dev` or `carillon server`. Resolves to null after a shutdown. */
  run(host: Host): Promise<HandOver | null>;
  /** Runs `carillon cluster recover`. If the log contains the switch entry, only converts, and resolves to null. */
  recover(options: RecoverOptions): Promise<Recovered | null>;
}

/** The process in which the frozen server runs. */
export interface Host {
  readonly command: 'dev' | 'server';
  readonly version: string;
  readonly hasSample: boolean;
  /** Already validated. The frozen server warns of settings that it does not know. */
  readonly sources: SettingSources;
  /** The names of the settings that were set. */
  readonly given: ReadonlySet<string>;
  /** The content of secret files that can be read only once, by path. */
  readonly pipedFiles: ReadonlyMap<string, Uint8Array>;
  /** Whether a SIGHUP has arrived since `sources` were read. */
  hadSighup(): boolean;
  /** Called on SIGHUP. Rejects if the settings are invalid. */
  reload(): Promise<SettingSources>;
  /** Null without `job-user`. */
  readonly jobUsers: { readonly jobUser: User; readonly suUsers: readonly User[]; readonly starter: string } | null;
  /** Called once, with the locked data directory. The executors are the host's, so attempts outlive the frozen server. */
  openExecutors(directory: string): HostExecutors;
  /** If null, the cluster stays in format 1. */
  readonly converter: Converter | null;
}

export interface SettingSources {
  readonly flags: Readonly<Record<string, string | readonly string[] | boolean | undefined>>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The parsed settings file. */
  readonly file: unknown;
}

interface User {
  readonly uid: number;
  readonly gid: number;
  readonly groups: readonly number[];
  readonly environment: Readonly<Record<'HOME' | 'USER' | 'LOGNAME' | 'SHELL', string>>;
}

export interface HostExecutors {
  readonly executors: ReadonlyMap<string, Executor>;
  readonly executorsHere: () => readonly string[];
  /** Called when the hand-over starts. From then on, the executors report no result and ignore `close`. */
  detach(): void;
}

export interface Converter {
  /** Returns why this server cannot convert now, or null if it can. Polled every second. */
  whyNotReady(): Promise<string | null>;
  /** Called every second while all servers could convert, with a state that still changes. The switch waits for true. */
  prepare(state: OldState, log: Log): Promise<boolean>;
  /** Completes the new state beside the old one, which has halted. A rejection of either function stops the process. */
  convert(state: OldState, log: Log): Promise<void>;
}

interface OldRow {
  readonly key: string;
  readonly value: Uint8Array;
}

export interface OldState {
  readonly index: number;
  /** Returns the keys that have changed since the last call, or null if they are unknown, as at the first call. */
  takeChangedKeys(): readonly string[] | null;
  /** Yields all rows of a snapshot in key order, except the row hash. Throws at the end if they do not match that hash. */
  pages(): AsyncIterable<readonly OldRow[]>;
  /** Returns the first `limit` rows with `from <= key < to`. */
  scan(range: { readonly from: string; readonly to: string; readonly limit: number }): Promise<readonly OldRow[]>;
  get(key: string): Uint8Array | undefined;
}

/**
 * The frozen server has closed its directory and left the cluster. If it missed the switch entry,
 * it has not called `convert`, and the leader must send the new state.
 */
export interface HandOver {
  /** The node's first session in this process. An attempt of this or a later session started only if it left a record. */
  readonly firstSession: number | null;
  /** Holds API requests for up to 4.5 s, and buffers the messages on job subjects. */
  readonly natsService: HeldService | undefined;
  /** The built-in `nats-server` of `server`. */
  readonly managedNats?: DetachedNats | undefined;
  /** The `nats-server` of `dev`, still running. */
  readonly devNats?: { readonly url: string; stop(): Promise<void> } | null;
  /** Still listening. It answers liveness probes, and holds other requests for up to 4.5 s. */
  readonly server: HttpServer;
  readonly url: string;
  /** Call after replacing the `request` listener of `server`. Emits the held requests and any missed signal again. */
  release(): void;
}

export interface RecoverOptions {
  readonly directory: string;
  readonly version: string;
  readonly converter: Pick<Converter, 'convert'> | null;
}

export interface Recovered {
  readonly identity: { readonly clusterName: string; readonly nodeName: string };
  readonly jobs: number;
  readonly loggedMs: number;
  readonly woundText: string | null;
}
