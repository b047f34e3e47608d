/** Tells a job that has a new cause from a job whose error names something else in every run. */
import { isErrorKey, variantOf } from '../../jobs/problems/variants.ts';
import type { Alert } from '../../messages/incidents/alerts.ts';

interface Sighting {
  readonly run: string | undefined;
  readonly variant: string;
  /** How often the variant has changed, and how many further runs have had the latest one. */
  readonly changes: number;
  readonly repeats: number;
}

export class JobVariants {
  /** By kind and error. */
  #sightings = new Map<string, Sighting>();

  /** The more often a job's variant has changed, the more often the new one must repeat. A job that runs seldom needs one run fewer. */
  mark(alerts: readonly Alert[], { isDueSoon }: { readonly isDueSoon: boolean }): readonly Alert[] {
    const earlier = this.#sightings;
    this.#sightings = new Map();
    return alerts.map((alert) => {
      if (!isErrorKey(alert.key)) return alert;
      const id = `${alert.kind} ${alert.key}`;
      const before = earlier.get(id);
      const sighting = before !== undefined && before.run === alert.run ? before : sight(alert, before);
      this.#sightings.set(id, sighting);
      const { variant, changes, repeats } = sighting;
      // One run alone may differ from those that an earlier leader saw. An acknowledged job could open no new incident.
      const isSettled =
        alert.state !== 'acknowledged' && changes + repeats > 0 && repeats + Number(!isDueSoon) >= changes;
      return { ...alert, variant, isSettled };
    });
  }
}

function sight({ run, cause, host }: Alert, before: Sighting | undefined): Sighting {
  const seen = { run, variant: variantOf(cause, host !== undefined) };
  if (before === undefined) return { ...seen, changes: 0, repeats: 0 };
  const { changes, repeats } = before;
  return seen.variant === before.variant
    ? { ...seen, changes, repeats: repeats + 1 }
    : { ...seen, changes: changes + 1, repeats: 0 };
}
