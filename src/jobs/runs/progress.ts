/** Progress reported by user code. The latest report wins. It is stored only when an attempt ends without success. */
export interface WorkProgress {
  /** From 0 to 100, or null if unknown. */
  readonly percent: number | null;
  /** The current activity, or ''. */
  readonly text: string;
}

const TEXT_CHARACTERS_MAX = 200;

export function progressOf(percent: unknown, text?: unknown): WorkProgress {
  const share = typeof percent === 'number' && Number.isFinite(percent) ? Math.round(percent) : null;
  const line = (typeof text === 'string' ? text : '').trim();
  return {
    percent: share === null ? null : Math.min(100, Math.max(0, share)),
    text: line.length > TEXT_CHARACTERS_MAX ? `${line.slice(0, TEXT_CHARACTERS_MAX - 1)}…` : line,
  };
}

/** Returns what `progressOf` ignores or changes. The texts omit the values, so that callers can write each only once. */
export function progressWarnings(percent: unknown, text?: unknown): readonly string[] {
  const warnings: string[] = [];
  const share = percent ?? 0;
  if (typeof share !== 'number' || !Number.isFinite(share))
    warnings.push('the percentage of the progress is ignored: it must be a number from 0 to 100');
  else if (share <= -1 || share >= 101)
    warnings.push('the percentage of the progress is limited to the range 0 to 100');
  if (typeof (text ?? '') !== 'string') warnings.push('the text of the progress is ignored: it must be a string');
  return warnings;
}

/** Formats progress as `40 %: orders`. */
export function progressText({ percent, text }: WorkProgress): string {
  return [percent === null ? '' : `${percent} %`, text].filter((part) => part !== '').join(': ');
}
