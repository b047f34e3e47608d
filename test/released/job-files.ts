/**
 * Job files that 0.17 accepts, on every subject whose default 0.18 corrects. Each command prints a word, so an attempt's output
 * records what ran. Nothing is due before 2080.
 */
export interface JobDocument {
  readonly name: string;
  readonly [field: string]: unknown;
}

const WEB = { role: 'web' };
const FUTURE = { starts_at: '2080-01-01T00:00:00Z' };
const BRANCH = 'if false | true; then echo then; else echo else; fi';

export const SHELL_JOBS: readonly JobDocument[] = [
  manual('no-tags', 'echo ran'),
  manual('tag', 'echo ran', { tags: WEB }),
  manual('tag-count', 'echo ran', { tags: { role: 'web:2' } }),
  manual('one-target', 'echo ran', { tags: WEB, targets: 1 }),
  manual('all-targets', 'echo ran', { targets: 'all' }),
  manual('sequence', 'echo first; false; echo second'),
  manual('script', 'cd /missing 2>/dev/null\necho after-cd'),
  manual('interpreter', '#!/bin/sh\nfalse\necho after-false'),
  manual('pipeline', 'false | echo piped'),
  manual('pipeline-sequence', 'false | echo piped; echo after-pipeline'),
  manual('pipeline-if', BRANCH),
  manual('pipeline-and', 'false | true && echo and'),
  manual('pipeline-or', 'false | true || echo or; echo end'),
  manual('pipeline-set-e', 'set -e; false | true; echo after-pipeline'),
  manual('pipeline-status', 'false | true; [ $? = 0 ] && echo zero; echo end'),
  manual('pipeline-head', 'yes word | head -n 1; echo after-head'),
  manual('pipefail-on', BRANCH, { pipefail: true }),
  manual('pipefail-off', BRANCH, { pipefail: false }),
  {
    name: 'dkron',
    schedule: '@manually',
    executor: 'shell',
    executor_config: { shell: 'true', command: 'false; echo ran' },
  },
  ...[2026, 2027].map((defaults) => manual(`set-${defaults}`, 'false | echo piped; false; echo end', { defaults })),
];

/** Mondays: 2080-01-01 and 2080-01-08. */
export const SCHEDULED_JOBS: readonly JobDocument[] = [
  scheduled('from-monday', '0 9 * * 1,4 every 2 weeks from 2080-01-01'),
  scheduled('from-sunday', '0 9 * * 0-4 every 2 weeks from 2080-01-07'),
  scheduled('from-wednesday', '0 9 * * 1,5 every 3 weeks from 2080-01-03'),
  scheduled('in-words', 'every other Monday at 9:00 from 2080-01-04'),
  scheduled('payroll', 'every other Friday at 9:00', FUTURE),
  scheduled('payroll-later', 'every other Friday at 9:00', { starts_at: '2080-01-08T00:00:00Z' }),
  scheduled('three-days', '0 7 * * * every 3 days', { starts_at: '2080-01-02T00:00:00Z' }),
  scheduled('expires', '0 9 * * *', { ...FUTURE, expires_at: '2080-01-05' }),
  scheduled('short-history', '@weekly', { ...FUTURE, keep_runs_for: '2d' }),
  scheduled('long-history', '@weekly', { ...FUTURE, keep_runs_for: '35d' }),
  scheduled('orders', '0 1 * * *', FUTURE),
  scheduled('rates', '0 4 * * *', FUTURE),
  { name: 'report', after: ['orders', 'rates'], command: 'echo ran' },
];

/** A release after 0.17 refuses to create each of these, with an error that matches `remedy`. */
export const REFUSED_JOBS: readonly { readonly job: JobDocument; readonly remedy: RegExp }[] = [
  {
    job: {
      name: 'no-shell',
      schedule: '@manually',
      executor: 'shell',
      executor_config: { command: 'echo a && echo b' },
    },
    remedy: /shell.*true/,
  },
  { job: scheduled('capital-m', '@every 3M from 2080-01-01T00:00:00Z', FUTURE), remedy: /3m/ },
  {
    job: {
      name: 'misspelt',
      schedule: '@manually',
      executor: 'shell',
      executor_config: { command: 'echo ran', cdw: '/' },
    },
    remedy: /cwd/,
  },
];

/** Each job requests the path of its name. */
export function httpJobs(site: string): readonly JobDocument[] {
  const job = (name: string, options: object): JobDocument => ({
    name,
    schedule: '@manually',
    executor: 'http',
    executor_config: { url: `${site}/${name}`, ...options },
  });
  return [
    job('http-get', { method: 'GET' }),
    job('http-post', { method: 'POST', body: '{"order":7}' }),
    job('http-expect', { method: 'GET', expectCode: '200,404' }),
  ];
}

function manual(name: string, command: string, fields: object = {}): JobDocument {
  return { name, schedule: '@manually', command, ...fields };
}

function scheduled(name: string, schedule: string, fields: object = {}): JobDocument {
  return { name, schedule, timezone: 'Europe/Berlin', command: 'echo ran', ...fields };
}
