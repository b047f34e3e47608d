/** `carillon job update`: edits stored jobs, and saves them as `apply` does. */
import type { Command } from 'commander';
import type { PlannedJob } from '../../../api/job-schemas.ts';
import { CodedError, errorAbout, jobSubject } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { failureOf, type Problem } from '../../../client/client.ts';
import { parentsIn } from '../../../jobs/dependencies.ts';
import { shellQuote } from '../../../jobs/options/split-words.ts';
import type { JsonMap } from '../../../jobs/values/field-types.ts';
import { CLIENT_FAILED } from '../../exit-codes.ts';
import { metadataQuery } from '../common/name-values.ts';
import { collect, type Document, type Session, sessionAction } from '../common/session.ts';
import { definitionOf, readJobs } from '../job/definitions.ts';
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
  readonly withLabel?: readonly string[];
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
    .option(
      '--with-label <name=value>',
      'update the jobs that have this label (repeatable); --metadata sets one',
      collect,
    )
    .option('--all', 'update all jobs and queues')
    .option('--dry-run', 'show what would change, and save nothing')
    .addHelpText(
      'after',
      `
Examples:
  carillon job update report --schedule '0 4 * * *' --retries 3
  carillon job update --with-label team=billing --timeout 30m
  carillon job update --all --retries 2 --dry-run
  carillon job update report backup --reset timeout --no-pipefail --tag zone-`,
    );
  sessionAction<UpdateFlags>(update, async (session, flags, ...names) => {
    const edit = readEdit(flags);
    checkUsage(flags, names, edit);
    await refuseOtherSite(flags);
    const jobs = await (flags.withLabel ? readLabelledJobs(session, flags.withLabel) : readJobs(session, names));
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

function checkUsage(
  { all = false, url, label, withLabel }: UpdateFlags,
  names: readonly string[],
  { fields }: Edit,
): void {
  // Other commands select jobs with `--label`.
  if (label !== undefined && names.length === 0 && withLabel === undefined) {
    const selector = [label]
      .flat()
      .map((one) => `--with-label ${shellQuote(String(one))}`)
      .join(' ');
    const advice = `select jobs with ${selector} instead, or label all jobs with --all --metadata`;
    throw new CodedError('invalid', `--label sets a label here, and does not select jobs: ${advice}`);
  }
  if ([names.length > 0, withLabel !== undefined, all].filter(Boolean).length !== 1)
    throw new CodedError('invalid', 'specify either job names, --with-label or --all');
  if (Object.keys(fields).length > 0) return;
  const advice = url === undefined ? '' : `; ${URL_ADVICE}`;
  throw new CodedError('invalid', `nothing to change: add an option such as --schedule @daily${advice}`);
}

async function readLabelledJobs(session: Session, labels: readonly string[]): Promise<readonly JsonMap[]> {
  const query = metadataQuery(labels, '--with-label');
  const names = [...new Set(labels)].map((label) => label.split('=', 1)[0]);
  const repeated = names.find((name, at) => names.indexOf(name) !== at);
  if (repeated !== undefined)
    throw new CodedError('invalid', `--with-label: ${repeated} is given twice, but a job must have all of the labels`);
  const jobs = await readJobs(session, [], query);
  if (jobs.length > 0) return jobs;
  throw new CodedError('not-found', `no job has the label${labels.length === 1 ? '' : 's'} ${labels.join(' and ')}`);
}

/** Reports and omits each job that is refused, so that one job cannot block an update of all. */
async function planUpdates(session: Session, jobs: readonly JsonMap[], edit: Edit): Promise<readonly PlannedPut[]> {
  const edited = new Map<Document, number>();
  const errors: unknown[] = [];
  for (const job of jobs) {
    try {
      const document = applyEdit(definitionOf(job), edit);
      // A plan leaves a job disabled unless the field is set.
      edited.set({ disabled: false, ...document }, Number(job['modified_index']));
    } catch (error) {
      errors.push(error);
    }
  }
  const accepted: PlannedPut[] = [];
  for (const batch of batchesOf([...edited.keys()])) {
    for (const [place, answer] of (await planBatch(session, batch, [])).entries()) {
      const document = batch[place] ?? {};
      // The edit is based on the version that was read, which may be older than the plan's.
      const planned = { ...answer, modified_index: edited.get(document) ?? null };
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
  if (parents.includes(String(name)))
    return errorAbout('invalid', jobSubject(String(name)), 'the dependencies form a cycle');
  const missing = parentsIn(document).find((parent) => !parents.includes(parent));
  return missing === undefined
    ? undefined
    : errorAbout('invalid', jobSubject(String(name)), `there is no parent job ${missing}`);
}
