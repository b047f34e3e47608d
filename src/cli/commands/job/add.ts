/** `carillon job add` and `job copy`, which never overwrite a job. */
import type { Command } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { PUBLIC_DEFAULTS } from '../../../jobs/fields/defaults-field.ts';
import { hasDayCycle } from '../../../jobs/schedule/schedule.ts';
import type { JsonMap } from '../../../jobs/values/field-types.ts';
import { DEPRECATED_COMMANDS } from '../../deprecated-names.ts';
import { answerOf, type Session, sessionAction } from '../common/session.ts';
import { portableDefinitionsOf, readJobs } from './definitions.ts';
import { addEditOptions, applyEdit, checkRemovals, type EditFlags, RESET_OPTION, readEdit } from './edit-options.ts';
import { lacksUrl, refuseOtherSite, URL_ADVICE } from './misplaced-url.ts';
import { reportStored } from './put.ts';

export function addAdd(job: Command): void {
  const add = job
    .command('add')
    .description('create a job; without a trigger, it runs only on request')
    .argument('<name>', 'job name');
  addEditOptions(add)
    .option('--run-on-create', 'also run the job once immediately')
    .addHelpText(
      'after',
      `
Examples:
  carillon job add report --schedule '0 3 * * *' --command ./report.sh
  carillon job add ping --schedule @hourly --http-url https://example.org/ping
  carillon job add upload --after report --command ./upload.sh --tag role=batch
  carillon job add sync --http-url https://example.org/sync --method POST \\
    --header 'Authorization: Bearer \${secret:sync-token}'
  carillon job add rows --schedule @hourly --executor function --executor-config module=rows.mjs`,
    );
  sessionAction<EditFlags>(add, async (session, flags, name = '') => {
    const edit = readEdit(flags);
    checkRemovals([{ name }], edit);
    const document = applyEdit({ name }, edit);
    const advice = flags.url === undefined ? '' : `; ${URL_ADVICE}`;
    if (document['executor'] === undefined) {
      const file = /\.(?:ya?ml|json)$|^-$/.test(name) ? `; to save a job file: carillon apply -f ${name}` : '';
      throw new CodedError('invalid', `job ${name} needs --command, --http-url or --executor${file || advice}`);
    }
    if (lacksUrl(document)) {
      const flag = document['executor'] === 'http' ? '--http-url' : '--executor-config url=URL';
      throw new CodedError('invalid', `job ${name} needs ${flag}${advice}`);
    }
    await refuseOtherSite(flags);
    await create(session, document, flags['runOnCreate'] === true ? { runoncreate: 'true' } : {});
    return 0;
  });
}

export function addCopy(job: Command): void {
  const copy = job
    .command('copy')
    .alias(DEPRECATED_COMMANDS['job copy'])
    .description('copy a job, without its history, pause or queue schedules; the options of job update change the copy')
    .argument('<name>', 'job name')
    .argument('<new>', 'name of the copy');
  for (const option of addEditOptions(copy).option(...RESET_OPTION).options) option.hideHelp();
  sessionAction<EditFlags>(copy, async (session, flags, source = '', name = '') => {
    const edit = readEdit(flags);
    await refuseOtherSite(flags);
    const [stored = {}] = await readJobs(session, [source]);
    checkRemovals([stored], edit);
    const [definition] = await portableDefinitionsOf(session, [stored]);
    const document = applyEdit({ ...definition, name }, edit);
    const keepsDays =
      hasDayCycle(String(stored['schedule'])) && !('schedule' in edit.fields || 'starts_at' in edit.fields);
    const { paused } = await create(session, document, keepsDays ? { keep_next: 'true' } : {});
    for (const warning of copyWarnings(stored, document, Boolean(paused), session.where))
      session.warn(`job ${name}: ${warning}`);
    return 0;
  });
}

/** A copy has neither the pause nor the stream position of its source. */
function copyWarnings(source: JsonMap, copy: JsonMap, isPaused: boolean, where: string): readonly string[] {
  const { name, nats_stream: stream, starts_at: startsAt } = copy;
  const warnings: string[] = [];
  if (source['paused'] && !isPaused)
    warnings.push(
      `the pause of ${source['name']} was not copied; to pause the copy: carillon job pause ${name}${where}`,
    );
  if (stream && stream === source['nats_stream'] && (!startsAt || startsAt === source['starts_at']))
    warnings.push(
      `the stored messages of stream ${stream} run again, even if ${source['name']} has run them; --starts-at skips earlier ones`,
    );
  return warnings;
}

type PutQuery = Readonly<Partial<Record<'runoncreate' | 'keep_next', string>>>;

async function create(session: Session, wanted: JsonMap, query: PutQuery): Promise<{ readonly paused?: unknown }> {
  // Without the field, a cluster below feature level 18 may use the old defaults.
  const document: JsonMap = { defaults: PUBLIC_DEFAULTS, ...wanted };
  const { name } = document;
  const reply = await session
    .ask({ operation: 'put', body: JSON.stringify(document), ifNoneMatch: '*', query }, `job ${name}`)
    .catch((cause: unknown) => {
      if (!(cause instanceof CodedError && cause.code === 'changed')) throw cause;
      const advice = `to change it: carillon job update ${name}${session.where}`;
      throw new CodedError('conflict', `job ${name} already exists, so nothing was stored; ${advice}`, { cause });
    });
  reportStored(session, { job: answerOf(reply), text: reply.text, isReplaced: false });
  return answerOf(reply);
}
