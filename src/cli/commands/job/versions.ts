import type { Command } from 'commander';
import type { Version, WholeVersion } from '../../../api/audit/schemas.ts';
import { parseExactly } from '../../../base/json/json-parts.ts';
import { changesText, relativeTime, table } from '../common/output.ts';
import {
  answerOf,
  type ClientFlags,
  cellText,
  definedFields,
  itemsOf,
  requestAction,
  type Session,
  sessionAction,
  wholeNumber,
} from '../common/session.ts';

interface VersionsFlags extends ClientFlags {
  readonly from?: string;
}

export function addVersions(job: Command): void {
  const versions = job
    .command('versions')
    .description("list a job's versions and their changes, or show one version; works for deleted jobs too")
    .argument('<name>', 'job name')
    .argument('[version]', 'version number')
    .option('--from <version>', 'version to compare with (default: the previous one)')
    .addHelpText(
      'after',
      '\nExamples:\n  carillon job versions backup\n  carillon job versions backup 1207 --from 1100\n  carillon job restore-version backup 1100',
    );
  sessionAction<VersionsFlags>(versions, async (session, { from }, name = '', version) => {
    if (version !== undefined) return showVersion(session, { name, version, from });
    const reply = await session.ask({ operation: 'versions', name });
    const items = itemsOf(reply);
    session.print(session.isJson ? `${reply.text}\n` : versionsTable(items, Date.now()));
    return 0;
  });
  requestAction(
    job
      .command('restore-version')
      .description('roll a job back to an earlier version; works for deleted jobs too')
      .argument('<name>', 'job name')
      .argument('<version>', 'version number, as shown by carillon job versions'),
    (_flags, name = '', version = '') => ({ operation: 'version-restore', name, id: numberOf(version) }),
    (_reply, _session, name, version) => `job ${name} is restored to version ${version}\n`,
  );
}

async function showVersion(
  { ask, isJson, print }: Session,
  { name, version, from }: { readonly name: string; readonly version: string; readonly from: string | undefined },
): Promise<number> {
  const query = definedFields({ from: from && numberOf(from, '--from') });
  const reply = await ask({ operation: 'version', name, id: numberOf(version), query });
  print(isJson ? `${reply.text}\n` : versionText(answerOf(reply, parseExactly)));
  return 0;
}

function numberOf(text: string, argument = 'version'): string {
  return String(wholeNumber(argument, text.trim()));
}

function versionsTable(versions: readonly Version[], nowMs: number): string {
  const rows = versions.map((version, place) => [
    String(version.version),
    relativeTime(version.at, nowMs),
    cellText(version.by),
    versionStatus(version, nowMs),
    place === versions.length - 1 ? '(the oldest that is kept)' : cellText(changesText(version.changes)),
  ]);
  return table(['VERSION', 'SINCE', 'BY', 'STATUS', 'CHANGES'], rows, 'no versions');
}

function versionStatus({ current, deleted_at: deletedAt, deleted_by: deletedBy }: Version, nowMs: number): string {
  if (current) return 'current';
  return deletedAt === undefined ? '-' : `deleted ${relativeTime(deletedAt, nowMs)} by ${cellText(deletedBy)}`;
}

function versionText({ compared_with: other, changes, job }: WholeVersion): string {
  const differs = changes.map(({ field, before, after, secret }) =>
    secret === true ? [field, '(not shown)', '(not shown)'] : [field, cellText(before), cellText(after)],
  );
  const difference =
    other === null ? '' : `${table(['CHANGED', `IN ${other}`, 'IN THIS'], differs, `as in ${other}`)}\n`;
  return (
    difference +
    table(
      ['FIELD', 'VALUE'],
      Object.entries(job).map(([name, value]) => [name, cellText(value)]),
      '',
    )
  );
}
