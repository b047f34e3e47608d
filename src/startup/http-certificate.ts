/** Keeps the HTTPS certificate current by polling its files for renewals. Invalid new files are ignored. */
import { X509Certificate } from 'node:crypto';
import type { CertificatePair, ServerCertificate } from '../api/transports/fastify-https.ts';
import type { Clock } from '../base/clock.ts';
import type { Log, Metrics } from '../base/telemetry.ts';
import { DAY_MS } from '../base/time-units.ts';
import { type CertificateSettings, readCertificate, SecretFileReader } from './secrets.ts';
import { settingsError } from './settings/read-settings.ts';

const POLL_MS = 10_000;

export class HttpCertificate implements ServerCertificate {
  readonly #settings: CertificateSettings;
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #listeners: ((pair: CertificatePair) => void)[] = [];
  #pair: CertificatePair;
  #lastError = '';
  #hasLoggedError = false;

  constructor(settings: CertificateSettings, pair: CertificatePair, { log, clock }: { log: Log; clock: Clock }) {
    this.#settings = settings;
    this.#pair = pair;
    this.#log = log;
    this.#clock = clock;
  }

  get pair(): CertificatePair {
    return this.#pair;
  }

  onRenewed(use: (pair: CertificatePair) => void): void {
    this.#listeners.push(use);
  }

  watch(metrics: Metrics): void {
    const untilMs = Date.parse(new X509Certificate(this.#pair.cert).validTo);
    metrics.gauge('carillon_http_certificate_days', (untilMs - this.#clock.now()) / DAY_MS);
    this.#clock.after(
      POLL_MS,
      () => {
        void this.reload().then(() => this.watch(metrics));
      },
      POLL_MS / 10,
    );
  }

  async reload(): Promise<void> {
    const files = new SecretFileReader();
    const pair = await readCertificate(files, this.#settings);
    if (pair === undefined) {
      this.#logError(settingsError(files.faults).message);
      return;
    }
    this.#lastError = '';
    if (pair.cert === this.#pair.cert && pair.key === this.#pair.key) return;
    this.#pair = pair;
    for (const use of this.#listeners) use(pair);
    const { validTo } = new X509Certificate(pair.cert);
    this.#log.info('HTTPS has a new certificate', { until: new Date(validTo).toISOString() });
  }

  /** Logs an error once, and only if two polls in a row see it: a renewal writes the two files one at a time. */
  #logError(faults: string): void {
    const isNew = faults !== this.#lastError;
    this.#lastError = faults;
    if (!isNew && !this.#hasLoggedError) this.#log.error(`HTTPS keeps its old certificate: ${faults}`);
    this.#hasLoggedError = !isNew;
  }
}
