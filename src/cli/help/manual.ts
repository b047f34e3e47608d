/** Links from the CLI to the manual, which every server serves. */
import { URL_DEFAULT } from '../../client/addresses.ts';
import { type Section, sectionPath } from '../../jobs/manual-sections.ts';
import { selectContext } from '../commands/common/contexts.ts';
import { type Address, webUiRoot } from '../commands/common/server-address.ts';

/** The commands that each section explains. Other subcommands have the section of their group. */
export const COMMAND_SECTIONS: Readonly<Record<Section, readonly string[]>> = {
  'first-job': ['dev'],
  production: ['server'],
  'production#form-a-cluster': ['cluster key', 'cluster token'],
  'production#open-older-data': ['migrate'],
  'operations#agents-and-join-tokens': ['agent', 'join-token', 'node identities'],
  'operations#revoke-an-agent': ['node revoke'],
  jobs: ['job'],
  'jobs#edit-a-job': ['job update', 'job copy'],
  'jobs#manual-runs': ['job run', 'exec'],
  'jobs#pause-jobs': ['job pause', 'job resume', 'job enable', 'job disable', 'job toggle'],
  'jobs#concurrency-limits': ['limit'],
  'reference/jobs#delete-a-job': ['job delete'],
  'jobs-in-git': ['plan', 'apply', 'job export'],
  'jobs-in-git#rehearse-a-change': ['rehearse'],
  'jobs-in-git#import-jobs': ['import'],
  'migrate#from-dkron': ['import dkron', 'import dkron-results'],
  schedules: ['schedule'],
  'schedules#upcoming-runs': ['job upcoming'],
  'schedules#calendars': ['calendar'],
  queue: ['queue'],
  'queue#enqueue-runs': ['queue enqueue'],
  'queue#bulk-enqueue': ['job run-many', 'run results'],
  'queue#retry-failed-runs': ['queue failures', 'queue retry', 'queue discard'],
  'queue#a-schedule-for-each-customer': [
    'queue schedule',
    'queue schedules',
    'queue unschedule',
    'queue fires',
    'queue why',
  ],
  'queue#purge-a-queue': ['queue purge'],
  workflows: ['workflow'],
  'workflows#retry-and-cancel': ['workflow retry', 'workflow cancel', 'workflow mark'],
  'workflows#approvals': ['workflow approve', 'workflow reject'],
  'on-call#find-count-and-repair-runs': ['run'],
  'on-call#what-needs-attention': ['run failures', 'job acknowledge', 'queue acknowledge'],
  'on-call#backfill': ['backfill', 'job backfill'],
  statistics: ['job stats'],
  'troubleshooting#a-job-did-not-run': ['job why', 'job fires', 'job missed'],
  'troubleshooting#a-job-is-quarantined': ['job unquarantine'],
  'reference/triggers#ranges': ['job ranges'],
  operations: ['cluster'],
  'operations#nodes': ['node'],
  'operations#add-and-remove-servers': ['cluster add', 'cluster promote', 'cluster remove', 'cluster transfer'],
  'operations#cluster-settings': ['cluster set'],
  'disaster-recovery#replace-a-server': ['cluster replace'],
  'disaster-recovery#permanent-loss-of-quorum': ['cluster recover'],
  'networking#trust-the-clusters-ca': ['cluster ca'],
  'nats#publishers': ['cluster publisher'],
  'monitoring#disk-usage': ['cluster disk'],
  'monitoring#health-checks': ['health'],
  'reference/doctor': ['doctor'],
  backup: ['backup'],
  'backup#restore': ['restore'],
  'backup#restore-drills': ['drill'],
  secrets: ['secret'],
  'secrets#cluster-key-rotation': ['secret rekey'],
  'secrets#leaked-cluster-key': ['cluster revoke-credentials'],
  notifications: ['notification'],
  access: ['token', 'whoami'],
  'access#audit-log-and-job-versions': ['audit', 'job versions', 'job restore-version'],
  'access#log-in-with-the-cli': ['login', 'logout', 'context'],
  'access#sessions': ['session'],
};

/** `path` is a whole command, such as `carillon job add`. */
export function manualHelp(path: string, flags: Address): string {
  const root = webUiRoot(serverOf(flags)) ?? 'http://SERVER/ui/';
  return `\nManual (on every running server):\n  ${root}${sectionPath(sectionOf(path.split(' ').slice(1)))}`;
}

function sectionOf(words: readonly string[]): Section {
  if (words.length === 0) return 'index';
  const [own] = Object.entries(COMMAND_SECTIONS).find(([, commands]) => commands.includes(words.join(' '))) ?? [];
  return own ?? sectionOf(words.slice(0, -1));
}

function serverOf(flags: Address): string {
  try {
    return (
      flags.url ||
      (!flags.context && process.env['CARILLON_URL']) ||
      selectContext(flags, undefined, () => {})?.url ||
      URL_DEFAULT
    );
  } catch {
    // Help must also work with an unknown or damaged context.
    return URL_DEFAULT;
  }
}
