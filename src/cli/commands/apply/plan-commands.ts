/** `carillon plan` and `carillon apply`: manage jobs, calendars and limits declaratively from a directory of files. */
import { writeFileSync } from 'node:fs';
import { Command } from 'commander';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { parseJsonText } from '../../../base/text/decode.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { isJsonMap, type Json } from '../../../jobs/values/field-types.ts';
import { CLIENT_FAILED, exitOnUsageError, PLAN_HAS_CHANGES } from '../../exit-codes.ts';
import { confirm, describeContents, isInteractive, readContents } from '../common/confirm.ts';
import { namesText } from '../common/output.ts';
import { readText } from '../common/read-input.ts';
import { type ClientFlags, collect, type Session, sessionAction } from '../common/session.ts';
import { applyPlan, summaryText } from './apply-plan.ts';
import { type LoadedJobs, loadJobs } from './job-directory.ts';
import { warnAboutJobs } from './job-warnings.ts';
import { buildPlan, type JobPlan, type PlannedPut } from './plan.ts';
import { isEmpty, planJson, planText, resourceCounts } from './plan-text.ts';

export interface PlanFlags extends ClientFlags {
  readonly file?: readonly string[];
  readonly prune?: boolean;
  readonly label?: readonly string[];
  readonly pruneCalendars?: readonly string[];
  readonly pruneLimits?: readonly string[];
}

interface ApplyFlags extends PlanFlags {
  readonly yes?: boolean;
  readonly plan?: string;
}

export function planCommand(): Command {
  const plan = filesCommand(
    'plan',
    'show what applying job files would change; exits with 0 if there are no changes, 1 if there are',
  );
  plan
    .option('--out <file>', 'save the plan for carillon apply --plan')
    .addHelpText(
      'after',
      '\nExamples:\n  carillon plan -f jobs\n  carillon plan -f jobs --prune --label team=db --out jobs.plan',
    );
  sessionAction<PlanFlags & { readonly out?: string }>(plan, async (session, flags, ...others) => {
    const jobPlan = await planFiles(session, flags, others);
    if (jobPlan === undefined) return CLIENT_FAILED;
    if (flags.out !== undefined) writePlan(flags.out, jobPlan);
    session.print(session.isJson ? planJson(jobPlan) : planText(jobPlan));
    await warnOfLosses(session, jobPlan);
    return isEmpty(jobPlan) ? 0 : PLAN_HAS_CHANGES;
  });
  return plan;
}

export function applyCommand(): Command {
  const apply = filesCommand('apply', 'validate job files and apply their changes');
  apply
    .option('--plan <file>', 'apply a plan saved by carillon plan --out; whatever has changed since is skipped')
    .option('--yes', 'delete without asking for confirmation')
    .addHelpText(
      'after',
      '\nExamples:\n  carillon apply -f jobs\n  carillon apply -f jobs --prune --label team=db --yes\n  carillon apply --plan jobs.plan',
    );
  sessionAction<ApplyFlags>(apply, async (session, flags, ...others) => {
    const { isJson, print } = session;
    const jobPlan =
      flags.plan === undefined ? await planFiles(session, flags, others) : savedPlan(flags.plan, flags, others);
    if (jobPlan === undefined) return CLIENT_FAILED;
    if (!isJson) print(planText(jobPlan));
    if (isEmpty(jobPlan)) {
      if (isJson) print(planJson(jobPlan));
      return 0;
    }
    await warnOfLosses(session, jobPlan);
    if (flags.yes !== true) await confirmRemoval(jobPlan);
    const printed = flags.plan === undefined ? jobPlan.puts.map(({ planned }) => planned) : [];
    const applied = await applyPlan(session, jobPlan, printed);
    if (isJson) print(planJson(jobPlan));
    else print(`${summaryText(applied)}\n`);
    return applied.failed > 0 ? CLIENT_FAILED : 0;
  });
  return apply;
}

export function filesCommand(name: string, description: string): Command {
  return new Command(name)
    .description(description)
    .exitOverride(exitOnUsageError)
    .allowExcessArguments()
    .option(
      '-f, --file <path>',
      'YAML or JSON file with jobs, queues, calendars and limits, a directory of them, or - for standard input (repeatable)',
      collect,
    )
    .option('--prune', 'delete jobs that match --label and are not in any file')
    .option('--label <name=value>', 'label that selects the jobs --prune may delete (repeatable)', collect)
    .option(
      '--prune-calendars <pattern>',
      "delete calendars that match a name pattern, such as 'db-*', and are not in any file (repeatable)",
      collect,
    )
    .option(
      '--prune-limits <pattern>',
      "delete limits that match a name pattern, such as 'db-*', and are not in any file (repeatable)",
      collect,
    );
}

/** A saved plan is complete, so the flags that select files are rejected. */
function savedPlan(path: string, flags: PlanFlags, others: readonly string[]): JobPlan {
  const { file, prune, label, pruneCalendars, pruneLimits } = flags;
  if (pruneCalendars !== undefined || pruneLimits !== undefined)
    throw new CodedError('invalid', '--plan cannot be used with --prune-calendars or --prune-limits');
  if ([file, prune, label].every((flag) => flag === undefined) && others.length === 0) return readPlan(path);
  throw new CodedError('invalid', '--plan cannot be used with -f, --prune or --label');
}

/** Sorts error messages by their `file:line` prefix, with line 9 before line 10. */
const byLocation = new Intl.Collator('en', { numeric: true });

/** Builds the plan. On errors, prints them followed by "nothing was <undone>", and returns undefined. */
export async function planFiles(
  session: Session,
  flags: PlanFlags,
  others: readonly string[],
  undone = 'stored',
): Promise<JobPlan | undefined> {
  const paths = [...(flags.file ?? []), ...others];
  if (paths.length === 0) throw new CodedError('invalid', 'no files given: specify a directory, as in -f jobs');
  const labels = labelsOf(flags);
  const found = await loadJobs(paths);
  noteIgnored(session, found);
  for (const parseWarning of found.warnings) session.warn(parseWarning);
  if (!found.hasLists && found.faults.length === 0)
    throw new CodedError('invalid', `no job in ${paths.join(', ')}: job files end in .yaml, .yml or .json`);
  const { pruneCalendars: calendar = [], pruneLimits: limit = [] } = flags;
  const plan = await buildPlan(session, found, { labels, calendar, limit });
  const faults = [...found.faults, ...plan.faults].sort(byLocation.compare);
  for (const fault of faults) session.fail(new CodedError('invalid', fault));
  if (faults.length > 0) {
    session.note(`${faults.length} ${faults.length === 1 ? 'error' : 'errors'}: nothing was ${undone}`);
    return undefined;
  }
  reportWarnings(session, plan, labels);
  return plan;
}

function labelsOf({ prune = false, label: labels = [] }: PlanFlags): readonly string[] | undefined {
  const wrong = labels.find((label) => !/^[^=]+=/.test(label));
  if (wrong !== undefined) throw new CodedError('invalid', `--label ${wrong}: write name=value`);
  if (prune === labels.length > 0) return prune ? labels : undefined;
  const message = prune
    ? '--prune requires --label and removes only jobs with that label, as in --prune --label team=db'
    : '--label can only be used with --prune';
  throw new CodedError('invalid', message);
}

function noteIgnored({ note }: Session, { ignored }: LoadedJobs): void {
  if (ignored.length === 0) return;
  note(`ignored, since job files end in .yaml, .yml or .json: ${namesText(ignored)}`);
}

function reportWarnings(session: Session, { puts, kept }: JobPlan, labels: readonly string[] = []): void {
  const { warn, note, where } = session;
  warnAboutJobs(
    session,
    puts.map(({ planned }) => planned),
  );
  if (kept.length > 0)
    note(`disabled by an operator and left disabled: ${namesText(kept)}; to enable: carillon job enable NAME${where}`);
  const unlabelled = puts.filter(({ found: { document } }) => {
    const metadata = new Map(Object.entries(document['metadata'] ?? {}));
    return labels.some((label) => {
      const [name = '', value = ''] = label.split(/=(.*)/s, 2);
      return String(metadata.get(name)) !== value;
    });
  });
  if (unlabelled.length > 0)
    warn(
      `without the label, so --prune will never remove them: ${namesText(unlabelled.map(({ planned }) => `${planned.name}`))}`,
    );
}

/** Reads the counts now, because those of a saved plan would be outdated. */
async function warnOfLosses(session: Session, { removals }: JobPlan): Promise<void> {
  for (const { name } of removals) {
    const contents = describeContents(await readContents(session, String(name)));
    if (contents !== '') session.warn(`removing job ${name} also removes ${contents}`);
  }
}

async function confirmRemoval({ removals, resources }: JobPlan): Promise<void> {
  const others = resourceCounts(resources?.changes.filter(({ after }) => after === null) ?? []);
  const subject = [...others, ...(removals.length === 0 ? [] : [pluralize(removals.length, 'job')])].join(' and ');
  if (subject === '') return;
  const history = removals.length === 0 ? '' : ' with their history';
  if (!isInteractive())
    throw new CodedError('invalid', `nothing was stored: ${subject} would be removed${history}, so add --yes`);
  await confirm(`Remove ${subject}${history}?`, 'nothing was stored');
}

/** The format numbers of saved plans, without and with calendars or limits. */
const FORMATS = { jobs: 1, resources: 2 } as const;
/** File mode of a saved plan, whose jobs may contain passwords. */
const OWNER_ONLY = 0o600;

/** Saves a plan for `apply --plan`, including the job versions it was based on. */
function writePlan(path: string, { puts, removals, ...plan }: JobPlan): void {
  const saved = {
    carillon_plan: plan.resources === undefined ? FORMATS.jobs : FORMATS.resources,
    ...plan,
    puts: puts.map(({ found: { document, file }, planned }): PlannedPut => ({ found: { document, file }, planned })),
    removals: removals.map(({ name, modified_index, next, zone }) => ({ name, modified_index, next, zone })),
  };
  try {
    writeFileSync(path, `${JSON.stringify(saved)}\n`, { mode: OWNER_ONLY });
  } catch (cause) {
    throw new CodedError('invalid', `--out ${path}: ${messageOf(cause)}`, { cause });
  }
}

function readPlan(path: string): JobPlan {
  const saved = parseJsonText(readText(path, 'plan', 'plan'), `plan ${path}`) as Json;
  if (isJsonMap(saved) && Object.values(FORMATS).some((format) => format === saved['carillon_plan']))
    return saved as unknown as JobPlan;
  throw new CodedError('invalid', `plan ${path}: write it with carillon plan --out ${path}; pass job files with -f`);
}
