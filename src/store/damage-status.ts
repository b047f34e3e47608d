/** The damage that a node currently reports in its metrics and, on a server, in its health and to `carillon doctor`. */
import type { Clock } from '../base/clock.ts';
import type { Metrics } from '../base/telemetry.ts';
import { type DamagedPart, type DamageReport, isCurrent } from './damage.ts';

export interface DamageUpdate {
  readonly type: 'damage';
  readonly report: DamageReport;
}

export class DamageStatus {
  readonly #clock: Clock;
  readonly #metrics: Metrics;
  readonly #reports = new Map<DamagedPart, DamageReport>();

  constructor(clock: Clock, metrics: Metrics) {
    this.#clock = clock;
    this.#metrics = metrics;
  }

  get reports(): readonly DamageReport[] {
    return [...this.#reports.values()].filter((report) => isCurrent(report, this.#clock.now()));
  }

  update({ part, cause, foundMs, isHealed }: DamageReport): void {
    this.#reports.set(part, { part, cause, foundMs, isHealed });
    this.#metrics.gauge('carillon_damaged', isHealed ? 0 : 1, { part });
    this.#metrics.gauge('carillon_damage_found_timestamp_seconds', foundMs / 1_000, { part });
  }
}
