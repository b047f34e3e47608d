/** `carillon import`: converts jobs from other schedulers to files for `carillon apply`. */
import { type Command, Option } from 'commander';
import { counted } from '../../base/counted.ts';
import { parseItems } from '../../client/client.ts';
import { CLIENT_FAILED } from '../exit-codes.ts';
import { namesFor } from '../import/job-names.ts';
import { TASK_EXECUTORS } from '../import/kubernetes-task.ts';
import { acts, clientGroup, collect, fail } from './client-command.ts';
import { readJobs } from './import-source.ts';
import type { Source } from './import-sources.ts';

export function importCommands(): Command {
  const group = clientGroup('import', 'take jobs over from cron, Dkron or Kubernetes, as files for carillon apply');
  addCrontab(group);
  addDkron(group);
  addResults(group);
  addKubernetes(group);
  return group;
}

function addCrontab(group: Command): void {
  const crontab = group
    .command('crontab')
    .alias('cron')
    .description('read a crontab of a user or of the system')
    .argument('<file>', 'the crontab; - reads standard input, as in crontab -l | carillon import crontab -')
    .option('--user-column', 'a user stands before each command, as in /etc/crontab (default: found out)')
    .option('--no-user-column', 'none does')
    .option('--user <name>', 'run the commands as this user; the nodes must run as root')
    .option('--home <dir>', 'the home directory of the user, in which cron starts the commands')
    .option(
      '--host <name>',
      'the machine of the crontab; the names of its jobs begin with it, so that those of several machines differ',
    )
    .option('--prune', 'delete the files in --out whose lines have gone from the crontab')
    .addHelpText(
      'after',
      '\nExamples:\n  carillon import crontab /etc/crontab --out jobs\n  ssh web1 crontab -l | carillon import crontab - --host web1 --user ann --out jobs',
    );
  imports(crontab, 'crontab');
}

function addDkron(group: Command): void {
  const dkron = group
    .command('dkron')
    .description('read the jobs of a running Dkron, or what its /v1/jobs has answered')
    .argument('<url|file>', 'the address of a server of Dkron, or a file; - reads standard input')
    .addHelpText('after', '\nExample:\n  carillon import dkron http://dkron:8080 --out jobs');
  imports(dkron, 'dkron');
}

const RESULTS = ['success_count', 'error_count', 'last_success', 'last_error', 'status'];
/** The most that fit in one log entry. */
const RESULTS_AT_ONCE = 500;

function addResults(group: Command): void {
  const results = group
    .command('dkron-results')
    .description('give the jobs of the cluster the counters and last results that they have in Dkron')
    .argument('<url|file>', 'as for import dkron');
  acts(results, async (session, _flags, source) => {
    const found = [await readJobs(source ?? '')].flat() as readonly Readonly<Record<string, unknown>>[];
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
      refused.push(...parseItems(reply).flatMap(({ name, outcome }) => (outcome === 'refused' ? [String(name)] : [])));
    }
    if (refused.length > 0) session.warn(`not in this cluster: ${refused.join(', ')}`);
    if (!session.isJson) session.print(`${counted(jobs.length - refused.length, 'job')} got the results of Dkron\n`);
    return refused.length === 0 ? 0 : CLIENT_FAILED;
  });
}

function addKubernetes(group: Command): void {
  const kubernetes = group
    .command('kubernetes')
    .description('read CronJobs of Kubernetes')
    .argument('<file>', 'manifests in YAML or JSON; - reads standard input')
    .addOption(
      new Option('--executor <name>', 'run the containers in Kubernetes, or on the nodes as containers or commands')
        .choices(TASK_EXECUTORS)
        .default('kubernetes'),
    )
    .addHelpText(
      'after',
      '\nExample:\n  kubectl get cronjobs --all-namespaces -o yaml | carillon import kubernetes - --out jobs',
    );
  imports(kubernetes, 'kubernetes');
}

/** Adds the common flags and the action. The importers are slow to load, so they are loaded on demand. */
function imports(command: Command, source: Source): void {
  command
    .option('--timezone <zone>', 'the zone of times that name none (default: that of this machine; of servers: UTC)')
    .option('--tag <name=value>', 'run the jobs on nodes with this tag (repeatable)', collect)
    .option('--label <name=value>', 'give the jobs this label, for carillon apply --prune (repeatable)', collect)
    .option('--out <dir>', 'write a file for each job into this directory (default: all to standard output)')
    .option('--overwrite', 'replace files there that have other content')
    .option('--json', 'write JSON instead of YAML')
    .action(async (file: string) => {
      const flags = command.opts();
      try {
        const { importFrom } = await import('./import-sources.ts');
        process.exitCode = await importFrom(source, file, flags);
      } catch (error) {
        fail(error, flags);
      }
    });
}
