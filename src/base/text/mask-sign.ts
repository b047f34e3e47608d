/** Replaces a secret. Unlike `mask.ts`, this file also works in a browser. */
export const MASK = '***';
