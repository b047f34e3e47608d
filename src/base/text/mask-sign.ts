/** Replaces a secret. Unlike `mask.ts`, this file also works in a browser. */
export const MASK = '***';

/** Shorter secrets are not masked: they occur in ordinary text, and the position of each `***` would reveal them. */
export const MASKED_CHARACTERS_MIN = 6;
