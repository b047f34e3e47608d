/** The sections of the manual that explain warnings. */

/** A page of `docs/` without its extension, and optionally an anchor: `jobs#retries`. */
export type Section = string;

/** Relative to the web UI's root. */
export function sectionPath(section: Section): string {
  return `manual/${section.replace(/(?=#)|$/, '.html')}`;
}

/** Relative to the project's root. */
export function sectionFile(section: Section): string {
  return `docs/${section.replace(/(?=#)|$/, '.md')}`;
}

/** Warnings have no codes in the API, so they are matched by their terms. The first match applies. */
export const WARNING_SECTIONS: readonly (readonly [RegExp, Section])[] = [
  [/feature level|older version/, 'production#roll-back'],
  [/so the result may be incomplete/, 'statistics#incomplete-results'],
  [/url is not replaced/, 'jobs-in-git#staging-and-production'],
  [/has no effect on/, 'reference/job-fields#which-fields-apply-to-which-runs'],
  [/executor_config\.\S+ is not an option/, 'reference/executors'],
  [/pipefail|errexit| hides |fails the run|script continues|was not checked/, 'jobs#failed-commands'],
  [/\bsecrets?[ :]/, 'secrets#refer-to-a-secret'],
  [/executor_config\.mem/, 'reference/job-fields#memory'],
  [/expectCode|redirect/i, 'jobs#http-jobs'],
  [/\b(command|shell|script)\b|exit.codes/, 'jobs#shell-jobs'],
  [/no worker/, 'executors#workers'],
  [/no live node|\b(tags|targets)\b/, 'jobs#tags-and-targets'],
  [/catch_up/, 'jobs#late-and-missed-runs'],
  [/as.scheduled|can overlap|selected times|the retry/, 'reference/queues#repairs-and-the-schedule'],
  [/# ends:/, 'schedules#when-a-calendar-ends'],
  [/\bcalendar /, 'reference/schedules#calendar-warnings'],
  [/clock.change|daylight saving/, 'schedules#daylight-saving-time'],
  [/after_match|\bjoin /, 'reference/joins'],
  [/approv(e_|al)/, 'workflows#approvals'],
  [/runs? (twice|again)|\brepair/, 'reference/queues#combining-repairs'],
  [/backfill|wait.workflow/, 'on-call#backfill'],
  [/without a token/, 'access#requests-without-a-token'],
  [/\btoken /, 'access#scoped-tokens'],
  [/mail-host/, 'notifications#email'],
  [/\b(notif|receiver)/, 'notifications#per-job-notifications'],
  [/\bprocessors? /, 'notifications#processors'],
  [/\blimits\./, 'jobs#concurrency-limits'],
  [/\b(stream|consumer) /, 'reference/triggers#stream-and-consumer-settings'],
  [/keeps its stored/, 'reference/jobs#kept-values'],
  [/pause/, 'jobs#pause-jobs'],
  [/\bretries\b/, 'jobs#retries'],
  [/\btimeout\b/, 'reference/job-fields#timeout'],
  [/starts_at|expires_at|jitter/, 'schedules#bounds-and-jitter'],
  [/\b(schedule|fires|zone|cron)\b|matches only/, 'schedules#syntax'],
];

export function warningSection(warning: string): Section | undefined {
  // Quotations are the user's words.
  const text = warning.replace(/"(?:[^"\\]|\\.)*"|\B'[^']*'/g, '');
  return WARNING_SECTIONS.find(([terms]) => terms.test(text))?.[1];
}
