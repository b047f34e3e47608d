/** The row labels that the Dkron comparison shares with the published pages. */

export const LATENESS = {
  one: 'one HTTP job',
  first: 'the first of 100 HTTP jobs',
  last: 'the last of 100 HTTP jobs',
  shell: 'the last of 100 shell jobs',
  idleFirst: 'the first of 100 HTTP jobs, after an idle minute',
  idleLast: 'the last of 100 HTTP jobs, after an idle minute',
  thousand: 'the last of 1,000 HTTP jobs',
} as const;

export const FETCH = '32 clients using fetch';
export const IDLE = 'per idle second';
export const BASELINE = 'the baseline';
