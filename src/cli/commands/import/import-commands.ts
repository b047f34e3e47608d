import { type Command, Option } from 'commander';
import { pluralize } from '../../../base/text/pluralize.ts';
import { DEPRECATED_COMMANDS } from '../../deprecated-names.ts';
import { CLIENT_FAILED } from '../../exit-codes.ts';
import { TASK_EXECUTORS } from '../../import/kubernetes-task.ts';
import { namesFor } from '../../import/valid-names.ts';
import { clientGroup, collect, fail, itemsOf, sessionAction } from '../common/session.ts';
import type { Source } from './run-import.ts';

export function importCommands(): Command {
  const group = clientGroup('import', 'convert jobs from cron, Dkron or Kubernetes to files for carillon apply');
  addCrontab(group);
  addDkron(group);
  addResults(group);
  addKubernetes(group);
  return group;
}

function addCrontab(group: Command): void {
  const crontab = group
    .command('crontab')
    .alias(DEPRECATED_COMMANDS['import crontab'])
    .description('import a user or system crontab')
    .argument('<file>', 'crontab file, or - for standard input, as in crontab -l | carillon import crontab -')
    .option('--user-column', 'entries have a user column, as in /etc/crontab (default: detect)')
    .option('--no-user-column', 'entries have no user column')
    .option('--user <name>', 'run the commands as this user; the nodes must list it in su-users, or run as root')
    .option('--home <dir>', "the user's home directory, in which cron starts commands")
    .option(
      '--host <name>',
      'host that the crontab comes from; used as a job name prefix, so that names from different hosts do not collide',
    )
    .option('--prune', 'delete files in --out whose entries were removed from the crontab')
    .addHelpText(
      'after',
      '\nExamples:\n  carillon import crontab /etc/crontab --tag host=web1 --out jobs\n  ssh web1 crontab -l | carillon import crontab - --host web1 --user ann --tag host=web1 --out jobs',
    );
  addImportAction(crontab, 'crontab');
}

function addDkron(group: Command): void {
  const dkron = group
    .command('dkron')
    .description('import jobs from a running Dkron or a saved /v1/jobs response')
    .argument('<url|file>', 'Dkron server URL, a file, or - for standard input')
    .addHelpText(
      'after',
      '\nExamples:\n  carillon import dkron http://dkron:8080 --out jobs\n  carillon import dkron jobs.json --timezone Europe/Berlin --out jobs',
    );
  addImportAction(dkron, 'dkron');
}

const RESULTS = ['success_count', 'error_count', 'last_success', 'last_error', 'status'];
/** The maximum number of job results that fit in one Raft log entry. */
const RESULTS_AT_ONCE = 500;

function addResults(group: Command): void {
  const results = group
    .command('dkron-results')
    .description('copy counters and last results from Dkron to the imported jobs')
    .argument('<url|file>', 'Dkron server URL, a file, or - for standard input');
  sessionAction(results, async (session, _flags, source) => {
    const { readDkronJobs } = await import('./run-import.ts');
    const found = [await readDkronJobs(source ?? '')].flat() as readonly Readonly<Record<string, unknown>>[];
    const names = namesFor(found.map(({ name }) => String(name)));
    const jobs = found.map((job) => ({
      name: names.get(String(job['name'])),
      ...Object.fromEntries(RESULTS.map((field) => [field, job[field]])),
    }));
    const refused: string[] = [];
    for (let start = 0; start < jobs.length; start += RESULTS_AT_ONCE) {
      const body = JSON.stringify(jobs.slice(start, start + RESULTS_AT_ONCE));
      const reply = await session.ask({ operation: 'note-results', body });
      if (session.isJson) session.print(`${reply.text}\n`);
      refused.push(...itemsOf(reply).flatMap(({ name, outcome }) => (outcome === 'refused' ? [String(name)] : [])));
    }
    if (refused.length > 0) session.warn(`not in this cluster: ${refused.join(', ')}`);
    if (!session.isJson)
      session.print(`${pluralize(jobs.length - refused.length, 'job')} updated with results from Dkron\n`);
    return refused.length === 0 ? 0 : CLIENT_FAILED;
  });
}

function addKubernetes(group: Command): void {
  const kubernetes = group
    .command('kubernetes')
    .description('import Kubernetes CronJobs')
    .argument('<file>', 'YAML or JSON manifests, or - for standard input')
    .addOption(
      new Option(
        '--executor <name>',
        'where the jobs run: in Kubernetes, or on the nodes as containers or shell commands',
      )
        .choices(TASK_EXECUTORS)
        .default('kubernetes'),
    )
    .addHelpText(
      'after',
      '\nExamples:\n  carillon import kubernetes cronjobs.yaml --out jobs\n  kubectl get cronjobs --all-namespaces -o yaml | carillon import kubernetes - --out jobs',
    );
  addImportAction(kubernetes, 'kubernetes');
}

/** Adds the common flags and the action. The importers are slow to load, so they are loaded on demand. */
function addImportAction(command: Command, source: Source): void {
  command
    .option(
      '--timezone <zone>',
      'time zone for schedules that set none (default: local for crontab, detected for Dkron, UTC for Kubernetes)',
    )
    .option(
      '--tag <name=value>',
      "run the jobs on nodes with this tag (repeatable; default: any one node, or Dkron's tags)",
      collect,
    )
    .option('--label <name=value>', 'add this label to the jobs, for carillon apply --prune (repeatable)', collect)
    .option('--out <dir>', 'write one file per job to this directory (default: print all to standard output)')
    .option('--overwrite', 'overwrite existing files that differ')
    .option('--json', 'write JSON instead of YAML')
    .action(async (file: string) => {
      const flags = command.opts();
      try {
        const { importFrom } = await import('./run-import.ts');
        process.exitCode = await importFrom(source, file, flags);
      } catch (error) {
        fail(error, flags);
      }
    });
}
