/**
 * Configuration reload on SIGHUP: rereads the settings and the files they refer to, and applies those that can change
 * at run time. On error, logs it and changes nothing. NATS credentials need no reload, because they are read on every
 * connection.
 */

import { isatty } from 'node:tty';
import type { SsoConfig } from '../api/access/sso-config.ts';
import { messageOf } from '../base/errors.ts';
import { type LogLevel, setLogLevel } from '../base/log/pino-log.ts';
import { SystemClock } from '../base/system-clock.ts';
import type { Log } from '../base/telemetry.ts';
import type { NotificationConfig } from '../messages/sender.ts';
import { HttpCertificate } from './http-certificate.ts';
import type { Secrets } from './secrets.ts';
import { type NodeSettings, SETTINGS, type SettingRow } from './settings/table.ts';

export interface LoadedConfig<Read extends NodeSettings = NodeSettings> {
  readonly settings: Read;
  readonly secrets: Secrets;
  readonly post: NotificationConfig;
  readonly sso?: SsoConfig;
}

const STDERR = 2;
let hasEarlySighup = false;

/**
 * Remembers a SIGHUP during start-up for later; call it before reading the settings. By default the signal would kill
 * the node, which systemd treats as a clean exit. On a terminal, the default is kept.
 */
export function deferEarlySighup(): void {
  if (isatty(STDERR)) return;
  process.on('SIGHUP', () => {
    hasEarlySighup = true;
  });
}

export class ConfigReloader {
  readonly #load: () => Promise<LoadedConfig>;
  readonly #log: Log;
  readonly #hadTerminal = isatty(STDERR);
  readonly #started: NodeSettings;
  /** Null if the node was started without TLS; a reload cannot enable it. */
  readonly certificate: HttpCertificate | null;
  #apiToken: string | null;
  #setThreadLogLevel: (level: LogLevel) => void = () => {};
  #post: NotificationConfig;
  #renewPost: (post: NotificationConfig) => void = () => {};
  #sso: SsoConfig | undefined;
  #renewSso: (sso: SsoConfig) => void = () => {};

  constructor(load: () => Promise<LoadedConfig>, { settings, secrets, post, sso }: LoadedConfig, log: Log) {
    this.#load = load;
    this.#log = log;
    this.#started = settings;
    const { certificate } = secrets;
    const clock = new SystemClock({ unref: true });
    this.certificate = certificate === undefined ? null : new HttpCertificate(settings, certificate, { log, clock });
    this.#apiToken = secrets.apiToken;
    this.#post = post;
    this.#sso = sso;
    process.on('SIGHUP', this.#onSighup);
    if (hasEarlySighup) void this.#reload();
  }

  readonly #onSighup = (): void => {
    if (this.#hadTerminal && !isatty(STDERR)) endWithTerminal();
    else void this.#reload();
  };

  close(): void {
    process.off('SIGHUP', this.#onSighup);
  }

  /** Returns a getter for the current API token, or null if the node was started without one. */
  get apiToken(): (() => string) | null {
    return this.#apiToken === null ? null : () => this.#apiToken ?? '';
  }

  /** Registers a listener for log level changes, which the consensus thread needs for its own logger. */
  onLogLevel(listener: (level: LogLevel) => void): void {
    this.#setThreadLogLevel = listener;
  }

  get post(): NotificationConfig {
    return this.#post;
  }

  onPost(renew: (post: NotificationConfig) => void): void {
    this.#renewPost = renew;
  }

  /** Undefined if the node was started without `--sso-file`; a reload cannot enable it. */
  get sso(): SsoConfig | undefined {
    return this.#sso;
  }

  onSso(renew: (sso: SsoConfig) => void): void {
    this.#renewSso = renew;
  }

  async #reload(): Promise<void> {
    let loaded: LoadedConfig;
    try {
      loaded = await this.#load();
    } catch (error) {
      this.#log.error(`SIGHUP: nothing has changed, since the settings cannot be read: ${messageOf(error)}`);
      return;
    }
    const { settings, secrets } = loaded;
    for (const warning of secrets.warnings) this.#log.warn(warning);
    if (this.#apiToken !== null && secrets.apiToken !== null) this.#apiToken = secrets.apiToken;
    await this.certificate?.reload();
    setLogLevel(settings.logLevel);
    this.#setThreadLogLevel(settings.logLevel);
    this.#post = loaded.post;
    this.#renewPost(loaded.post);
    if (loaded.sso !== undefined && settings.ssoFile === this.#started.ssoFile) {
      this.#sso = loaded.sso;
      this.#renewSso(loaded.sso);
      this.#log.info('SIGHUP: reloaded the SSO file');
    }
    this.#log.info(
      'SIGHUP: reloaded the log level, API token, certificate and notification settings; NATS files are read on the next connection',
    );
    const waiting = this.#changesForRestart(settings);
    if (waiting !== '') this.#log.warn(`SIGHUP: these changed settings require a restart: ${waiting}`);
  }

  #changesForRestart(settings: NodeSettings): string {
    const rows = Object.entries(SETTINGS) as readonly [string, SettingRow][];
    const changed = rows.filter(
      ([, { key, isLive }]) => !isLive && JSON.stringify(settings[key]) !== JSON.stringify(this.#started[key]),
    );
    return changed.map(([name]) => name).join(', ');
  }
}

/** The terminal was closed: drain, then exit by SIGHUP as other programs do. */
function endWithTerminal(): void {
  process.once('exit', () => {
    // Node's normal exit resets the terminal, and would abort without one.
    process.removeAllListeners('SIGHUP');
    process.kill(process.pid, 'SIGHUP');
  });
  process.kill(process.pid, 'SIGTERM');
}
