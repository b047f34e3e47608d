/** `carillon job export`: prints jobs as a file for `apply`. */
import type { Command } from 'commander';
import { RawJson, writeJson } from '../../../api/json.ts';
import { writeOptions } from '../../../api/raw-options.ts';
import { CodedError } from '../../../base/errors.ts';
import { maskedSecrets, plainSecrets } from '../../../jobs/secrets/plain-secrets.ts';
import { isJsonMap, type JsonMap } from '../../../jobs/values/field-types.ts';
import { WRITTEN_INPUT } from '../../../jobs/values/raw-input.ts';
import { metadataQuery } from '../common/name-values.ts';
import { isPaused } from '../common/pause-text.ts';
import { type ClientFlags, collect, sessionAction } from '../common/session.ts';
import { portableDefinitionsOf, readJobs } from '../job/definitions.ts';
import { type WarnedJob, warnAboutJobs } from './job-warnings.ts';

interface ExportFlags extends ClientFlags {
  readonly label?: readonly string[];
}

export function addExport(job: Command): void {
  const command = job
    .command('export')
    .description('print job definitions as YAML, for git and carillon apply')
    .argument('[name...]', 'job names (default: all jobs and queues)')
    .option('--label <name=value>', 'only jobs with this label (repeatable)', collect);
  sessionAction<ExportFlags>(command, async (session, { label }, ...names) => {
    if (label !== undefined && names.length > 0) throw new CodedError('invalid', 'specify either job names or --label');
    const jobs = await readJobs(session, names, metadataQuery(label));
    const documents = (await portableDefinitionsOf(session, jobs)).map(withCommand);
    if (session.isJson || jobs.length === 0) session.print(`${writeJson(documents.map(withRawInput))}\n`);
    else session.print((await Promise.all(documents.map(yamlOf))).join('---\n'));
    warnAboutJobs(session, [...jobs.map(secretWarnings), ...pauseWarnings(jobs)]);
    return 0;
  });
}

/** Uses the `command` shorthand where it means the same. */
function withCommand(document: JsonMap): JsonMap {
  const { name = '', schedule, executor, executor_config: config, ...fields } = document;
  const { command, shell, ...options } = isJsonMap(config) ? config : ({} as JsonMap);
  if (executor !== 'shell' || shell !== 'true' || !command) return document;
  const others = Object.keys(options).length === 0 ? {} : { executor_config: options };
  return { name, ...(schedule === undefined ? {} : { schedule }), command, ...others, ...fields };
}

function withRawInput(document: JsonMap): ReturnType<typeof writeOptions> {
  const { executor_config: config } = document;
  return isJsonMap(config) ? { ...document, executor_config: writeOptions(config) } : document;
}

async function yamlOf(document: JsonMap): Promise<string> {
  const { isExactInYaml, writeYamlJob } = await import('../../../jobs/files/yaml-jobs.ts');
  const written = (document['executor_config'] as JsonMap | undefined)?.[WRITTEN_INPUT];
  const shown = typeof written === 'string' && isExactInYaml(written) ? withRawInput(document) : document;
  return writeYamlJob(shown, (value) => (value instanceof RawJson ? value.text : undefined));
}

function pauseWarnings(jobs: readonly JsonMap[]): readonly WarnedJob[] {
  const names = jobs.filter(({ paused }) => isPaused(paused, Date.now())).map(({ name }) => String(name));
  const warning = `the export omits the pause, so the job runs where it is saved; to pause it there: carillon job pause ${names.length === 1 ? names[0] : 'NAME'}`;
  return names.map((name) => ({ name, warnings: [warning] }));
}

function secretWarnings(job: JsonMap): WarnedJob {
  const warnings = Object.entries(job).flatMap(([field, value]) => {
    const masked = maskedSecrets(field, value);
    const plain = plainSecrets(field, value).filter((path) => !masked.includes(path));
    return [
      ...masked.map((path) => `${path} is masked: export with the role operator to get its value`),
      ...plain.map(
        (path) => `${path} looks like a secret in plain text: replace it with \${secret:NAME} before you commit`,
      ),
    ];
  });
  return { name: String(job['name']), warnings };
}
