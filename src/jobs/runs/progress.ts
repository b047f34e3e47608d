/** Progress reported by user code. The latest report wins. It is never stored, so readers must query the node. */
export interface WorkProgress {
  /** From 0 to 100, or null if unknown. */
  readonly percent: number | null;
  /** The current activity, or ''. */
  readonly text: string;
}

const TEXT_CHARACTERS_MAX = 200;

export function progressOf(percent: unknown, text?: unknown): WorkProgress {
  const share = typeof percent === 'number' && Number.isFinite(percent) ? Math.round(percent) : null;
  return {
    percent: share === null ? null : Math.min(100, Math.max(0, share)),
    text: (typeof text === 'string' ? text : '').trim().slice(0, TEXT_CHARACTERS_MAX),
  };
}

/** Formats progress as `40 %: orders`. */
export function progressText({ percent, text }: WorkProgress): string {
  return [percent === null ? '' : `${percent} %`, text].filter((part) => part !== '').join(': ');
}
