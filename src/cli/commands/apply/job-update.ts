/** `carillon job update`: edits stored jobs, and saves them as `apply` does. */
import type { Command } from 'commander';
import type { PlannedJob } from '../../../api/job-schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { failureOf, type Problem } from '../../../client/client.ts';
import { parentsIn } from '../../../jobs/dependencies.ts';
import type { JsonMap } from '../../../jobs/values/field-types.ts';
import { CLIENT_FAILED } from '../../exit-codes.ts';
import { type Document, type Session, sessionAction } from '../common/session.ts';
import { definitionOf, forServer, readJobs, readServerDefaults } from '../job/definitions.ts';
import {
  addEditOptions,
  applyEdit,
  checkRemovals,
  type Edit,
  type EditFlags,
  RESET_OPTION,
  readEdit,
} from '../job/edit-options.ts';
import { refuseOtherSite, URL_ADVICE } from '../job/misplaced-url.ts';
import { batchesOf } from '../job/put.ts';
import { applyPlan } from './apply-plan.ts';
import { failJobs, warnAboutJobs } from './job-warnings.ts';
import { type PlannedPut, planBatch } from './plan.ts';
import { planJson, putText } from './plan-text.ts';

interface UpdateFlags extends EditFlags {
  readonly all?: boolean;
  readonly dryRun?: boolean;
}

export function addUpdate(job: Command): void {
  const update = job
    .command('update')
    .description('change the given fields of jobs, and keep all others')
    .argument('[name...]', 'job names');
  addEditOptions(update)
    .option(...RESET_OPTION)
    .option('--all', 'update all jobs and queues')
    .option('--dry-run', 'show what would change, and save nothing')
    .addHelpText(
      'after',
      `
Examples:
  carillon job update report --schedule '0 4 * * *' --retries 3
  carillon job update --all --defaults 2027 --dry-run
  carillon job update report backup --reset timeout --no-pipefail --tag zone-`,
    );
  sessionAction<UpdateFlags>(update, async (session, flags, ...names) => {
    const edit = readEdit(flags);
    checkUsage(flags, names, edit);
    await refuseOtherSite(flags);
    const jobs = await readJobs(session, names);
    checkRemovals(jobs, edit);
    const accepted = await planUpdates(session, jobs, edit);
    const puts = accepted.filter(({ planned }) => planned.outcome !== 'unchanged');
    const plan = { puts, removals: [], kept: [], unchanged: accepted.length - puts.length, faults: [] };
    const warned = accepted.map(({ planned }) => planned);
    session.print(session.isJson ? planJson(plan) : puts.map(putText).join(''));
    warnAboutJobs(session, warned);
    const { failed } = flags.dryRun ? { failed: 0 } : await applyPlan(session, plan, warned, 'repeat the command');
    const refused = jobs.length - accepted.length + failed;
    const counts = [
      `${pluralize(puts.length - failed, 'job')} ${flags.dryRun ? 'would be updated' : 'updated'}`,
      ...(plan.unchanged > 0 ? [`${plan.unchanged} unchanged`] : []),
      ...(refused > 0 ? [`${refused} refused`] : []),
    ];
    if (!session.isJson) session.print(`${counts.join(', ')}\n`);
    return refused > 0 ? CLIENT_FAILED : 0;
  });
}

function checkUsage({ all = false, url, label }: UpdateFlags, names: readonly string[], { fields }: Edit): void {
  // Other commands select jobs with `--label`.
  if (label !== undefined && names.length === 0)
    throw new CodedError(
      'invalid',
      '--label does not select jobs here: give their names, or set a label with --metadata',
    );
  if (all === names.length > 0) throw new CodedError('invalid', 'specify either job names or --all');
  if (Object.keys(fields).length > 0) return;
  const advice = url === undefined ? '' : `; ${URL_ADVICE}`;
  throw new CodedError('invalid', `nothing to change: add an option such as --schedule @daily${advice}`);
}

/** Reports and omits each job that is refused, so that one job cannot block an update of all. */
async function planUpdates(session: Session, jobs: readonly JsonMap[], edit: Edit): Promise<readonly PlannedPut[]> {
  const server = await readServerDefaults(session);
  const edited = new Map<Document, { readonly version: number; readonly warnings: readonly string[] }>();
  const errors: unknown[] = [];
  for (const job of jobs) {
    try {
      const { document, warnings } = forServer(applyEdit(definitionOf(job, edit.fields), edit), server);
      // A plan leaves a job disabled unless the field is set.
      edited.set({ disabled: false, ...document }, { version: Number(job['modified_index']), warnings });
    } catch (error) {
      errors.push(error);
    }
  }
  const accepted: PlannedPut[] = [];
  for (const batch of batchesOf([...edited.keys()])) {
    for (const [place, answer] of (await planBatch(session, batch, [])).entries()) {
      const document = batch[place] ?? {};
      const { version = null, warnings = [] } = edited.get(document) ?? {};
      // The edit is based on the version that was read, which may be older than the plan's.
      const planned = { ...answer, modified_index: version, warnings: [...(answer.warnings ?? []), ...warnings] };
      const refusal = refusalOf(document, answer, session.where);
      if (refusal === undefined) accepted.push({ found: { document, file: '-' }, planned });
      else errors.push(refusal);
    }
  }
  failJobs(session, errors);
  return accepted;
}

/** A plan leaves the check of dependencies to its caller. */
function refusalOf(document: Document, planned: PlannedJob, where: string): CodedError | undefined {
  const { name, problem, parents = [] } = planned;
  if (problem !== undefined) return failureOf(problem as Problem, where);
  if (parents.includes(String(name))) return new CodedError('invalid', `job ${name}: the dependencies form a cycle`);
  const missing = parentsIn(document).find((parent) => !parents.includes(parent));
  return missing === undefined
    ? undefined
    : new CodedError('invalid', `job ${name}: there is no parent job ${missing}`);
}
