/** The start-up banner of `carillon dev`. */
import { existsSync, realpathSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { URL_DEFAULT } from '../client/addresses.ts';
import { findProgram } from '../executors/hosts/system-environment.ts';
import { DEMO_QUEUE, DEMO_WORKFLOW, SAMPLE_JOB } from './sample-jobs.ts';
import type { ServerSettings } from './settings/read-settings.ts';

export interface DevNode {
  readonly url: string;
  readonly natsUrl: string | null;
  readonly directory: string;
  readonly isTemporary: boolean;
  readonly version: string;
  /** Time from start-up to the API's first response. */
  readonly startMs: number;
  /** Resolves when the node has stopped after a signal. */
  readonly ended: Promise<void>;
}

/** The start-up banner of `carillon dev`: addresses and commands to try. `command` is how to invoke this program. */
export function describeStart(
  settings: Pick<ServerSettings, 'nodeName' | 'cluster' | 'apiTokenFile'>,
  node: Omit<DevNode, 'ended'>,
  { hasSample, hasDemo }: { readonly hasSample: boolean; readonly hasDemo: boolean },
  command: string,
): string {
  const lines = [
    '',
    `  carillon ${node.version}: node ${settings.nodeName} of cluster ${settings.cluster} is up after ${node.startMs} ms`,
    '',
    `  Page   ${node.url}/ui/`,
    `  HTTP   ${node.url}`,
    node.natsUrl === null
      ? '  NATS   none: install a nats-server or give --nats-url to use the API over NATS too'
      : `  NATS   ${node.natsUrl}`,
    node.isTemporary
      ? `  Data   ${node.directory} (temporary: deleted at shutdown; set --data-dir to keep it)`
      : `  Data   ${node.directory}`,
    '',
    '  Try:',
  ];
  const { apiTokenFile } = settings;
  if (node.url !== URL_DEFAULT) lines.push(`    export CARILLON_URL=${node.url}`);
  if (apiTokenFile !== '') lines.push(`    export CARILLON_TOKEN="$(cat '${apiTokenFile}')"`);
  if (hasSample) {
    lines.push(
      `    ${command} job attempts ${SAMPLE_JOB}        its attempts so far`,
      `    ${command} job fires ${SAMPLE_JOB}           each scheduled time and its outcome`,
      `    curl ${tokenHeader(apiTokenFile)}${node.url}/v1/jobs/${SAMPLE_JOB}/executions`,
    );
  }
  if (hasDemo) {
    lines.push(
      `    ${command} queue show ${DEMO_QUEUE}     a queue's backlog and throughput`,
      `    ${command} workflow list ${DEMO_WORKFLOW}       the runs of a workflow`,
    );
  }
  lines.push(`    ${command} job add first --schedule '@every 5s' --command 'date' && ${command} job run first`);
  if (node.natsUrl !== null) {
    const natsHeader = ` ${tokenHeader(apiTokenFile)}`.trimEnd();
    lines.push(
      `    nats req --server '${node.natsUrl}' carillon.${settings.cluster}.api.job.list '{}'${natsHeader}      with the nats CLI`,
    );
  }
  lines.push('', '  Ctrl-C stops it.', '', '');
  return lines.join('\n');
}

function tokenHeader(apiTokenFile: string): string {
  return apiTokenFile === '' ? '' : '-H "Authorization: Bearer $CARILLON_TOKEN" ';
}

/** Returns the command that invokes this program from the user's shell. */
export function ownCommand(program = process.argv[1] ?? '', environment = process.env): string {
  const { PATH = '', npm_command: npmCommand } = environment;
  // In a release archive, the launcher in `bin/` starts `dist/main.js`.
  const launcher = resolve(dirname(program), '../bin/carillon');
  const isPackaged = existsSync(launcher);
  // Under npm, PATH has extra directories that the user's shell lacks.
  const found = npmCommand === undefined ? findProgram('carillon', PATH) : undefined;
  if (found !== undefined && realpathSync(found) === realpathSync(isPackaged ? launcher : program)) return 'carillon';
  // Outside a clone, npx would download an unrelated package.
  return isPackaged ? launcher : `node ${program}`;
}
