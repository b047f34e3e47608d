type Questions = Readonly<Record<string, readonly string[]>>;

/** Questions as users would type them, with the sections that answer them. Model-labelled, before the search existed. */
export const QUESTIONS: Questions = {
  'how do I retry a failed job with backoff': ['jobs#retries', 'first-job#add-retries', 'reference/job-fields#retry'],
  'can a job run twice': ['guarantees#can-a-job-run-twice', 'guarantees#delivery-semantics'],
  'send a slack message when a job fails': ['notifications#slack', 'reference/notifications#receiver-slack'],
  'cron syntax': ['schedules#syntax', 'reference/schedules#cron-extensions'],
  'what happens on daylight savings': ['schedules#daylight-saving-time', 'reference/job-fields#clock_change'],
  "why didn't my job run": ['troubleshooting#a-job-did-not-run', 'on-call#a-job-did-not-run'],
  'prevent overlapping runs': ['jobs#concurrency', 'reference/jobs#concurrency', 'reference/job-fields#concurrency'],
  'run a job after another job finishes': [
    'workflows#job-dependencies',
    'recipes#job-dependencies',
    'reference/job-fields#after',
    'reference/job-fields#parent_job',
  ],
  'pass a password to a job': ['secrets', 'secrets#refer-to-a-secret'],
  'restore from backup': ['backup#restore', 'disaster-recovery#loss-of-all-servers'],
  'upgrade without downtime': ['production#upgrade'],
  'skip public holidays': ['schedules#calendars', 'schedules#import-holidays'],
  'rate limit a queue': ['queue#concurrency-and-rate-limits', 'queue#fairness-and-limits-per-key'],
  'dead letter queue': ['queue#retry-failed-runs', 'reference/queues#kept-failures'],
  'import my crontab': [
    'jobs-in-git#import-jobs',
    'reference/imports#crontab',
    'reference/commands#carillon-import-crontab-file',
  ],
  'prometheus metrics': ['monitoring#metrics', 'reference/metrics'],
  'set environment variables for a command': [
    'jobs#shell-jobs',
    'reference/jobs#environment-variables',
    'reference/job-fields#env',
    'reference/executors#shell-env',
  ],
  'disk is full': ['operations#low-disk-space', 'monitoring#disk-usage'],
  'create a read-only api token': ['access', 'access#use-a-token', 'reference/commands#carillon-token-create-name'],
  'kuberentes helm install': ['production#kubernetes', 'reference/nodes#the-helm-chart'],
};

/** More questions, mostly about queues and operations. Model-labelled; the manual was corrected for four of them. */
export const MORE_QUESTIONS: Questions = {
  'resume a long import after a deploy': ['queue#checkpoints'],
  'different kinds of work in one queue': ['queue#types-of-work'],
  'add random jitter to retries': ['jobs#retries', 'queue#headers-timeout-and-retries-per-run'],
  'drop a reminder if it is too late': ['queue#expiry'],
  'export runs to csv': ['on-call#export-runs'],
  'success rate of a job over the last year': ['statistics', 'statistics#rank-jobs'],
  'what runs next week': ['schedules#upcoming-runs'],
  'send an email when a job fails': ['notifications#email'],
  'restore a whole cluster from a backup': ['backup#restore'],
  'undo deleting a queue': ['backup#undo-a-deletion'],
  'retry a nats request after a timeout without duplicates': ['nats#repeat-a-request-after-a-timeout'],
  'run behind nginx': ['networking#nginx'],
  'silence an incident': ['reference/incidents#silencing'],
  'roll back an upgrade': ['production#roll-back'],
  'delay a run by ten minutes': ['queue#delayed-runs'],
  'maximum payload size': ['reference/limits#large-payloads-and-results'],
  'add a server to the cluster': ['operations#add-and-remove-servers'],
  'cancel a running job': ['jobs#cancel-a-run'],
  'process runs in order for each customer': ['queue#ordered-runs'],
  'log in with google or keycloak': ['access#keycloak', 'access#single-sign-on-sso'],
};
