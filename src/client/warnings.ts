/** Warnings about calls that work, but lose or change something. */
import { progressOf } from '../jobs/runs/progress.ts';

export interface Warning {
  /** Warnings of one kind are reported once. */
  readonly kind: string;
  readonly text: string;
}

export type Warn = (warning: Warning) => void;

/** Further kinds are not reported. */
const KINDS_MAX = 1_000;

export function oncePerKind(report: (text: string) => void): Warn {
  const reported = new Set<string>();
  return ({ kind, text }) => {
    if (reported.has(kind) || reported.size === KINDS_MAX) return;
    reported.add(kind);
    report(text);
  };
}

export function warnOfProgress(percent: unknown, text: unknown, warn: Warn): void {
  const wrong = typeof (percent ?? 0) !== 'number' ? percent : typeof (text ?? '') !== 'string' ? text : undefined;
  if (wrong !== undefined)
    warn({
      kind: 'progress type',
      text: `progress(percent, text) takes a number and a string, and ignores this ${typeof wrong}`,
    });
  const { length } = progressOf(null, text).text;
  if (typeof text === 'string' && text.trim().length > length)
    warn({ kind: 'long progress', text: `the text of progress() is shortened to ${length} characters` });
}
