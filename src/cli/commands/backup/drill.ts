/** The steps of a drill: verify the state, try the key, restore, and report. */
import { type Backup, BackupContents, openBackup } from '../../../backup/backup-file.ts';
import type { BackupItem } from '../../../backup/backup-format.ts';
import { openStore } from '../../../backup/system-backup-location.ts';
import { CodedError } from '../../../base/errors.ts';
import { SecretBox } from '../../../cluster/secret-box.ts';
import { sealedName } from '../../../messages/stored-receivers.ts';
import type { RecordRow } from '../../../scheduler/state/model/record-rows.ts';
import { decodeRow } from '../../../scheduler/state/model/row-bytes.ts';
import { kindOfKey } from '../../../scheduler/state/model/row-kinds.ts';
import { readKey } from '../../../startup/secret-bytes.ts';
import { SecretFileReader } from '../../../startup/secrets.ts';
import { DRILL_FAILED, DRILL_INCOMPLETE } from '../../exit-codes.ts';
import { createReporter, withSession } from '../common/session.ts';
import { reportPeriods } from './archive-periods.ts';
import { type ArchiveFlags, openBackupArgument } from './backup-argument.ts';
import { contentsJson, contentsText } from './backup-text.ts';
import { restoreAll } from './restore-command.ts';
import { verifyState } from './verify-state.ts';

export interface DrillFlags extends ArchiveFlags {
  readonly clusterKeyFile?: readonly string[];
  readonly ui?: boolean;
  readonly json?: boolean;
}

/** Covers stored receivers too. */
interface SecretsCheck {
  count: number;
  /** Null without a key. */
  readonly undecryptable: string[] | null;
}

const NAMES_SHOWN = 10;

export async function drill(file: string, flags: DrillFlags, version: string): Promise<void> {
  const { clusterKeyFile = [], ui = false, json = false } = flags;
  const box = await readKeys(clusterKeyFile);
  const openingMs = performance.now();
  const argument = await openBackupArgument(file, flags, createReporter(json));
  const backup = await openBackup(argument.file);
  const readMs = performance.now() - openingMs;
  if (backup.head.isJobsOnly)
    throw new CodedError('invalid', `${file} contains only jobs: a drill needs a full backup`);
  backup.assertRestorable();
  const archive = argument.isReplayed ? await reportPeriods(openStore(file)) : undefined;
  const contents = new BackupContents();
  const secrets: SecretsCheck = { count: 0, undecryptable: box === undefined ? null : [] };
  const state = await verifyState(inspected(backup, contents, secrets, box), false);
  contents.counts.outputs = backup.end.outputs;
  const { startDrillNode } = await import('../../../startup/drill-node.ts');
  const { url, token, stop } = await startDrillNode(version);
  await withSession({ saved: { name: 'drill', url, token }, json }, async (session) => {
    if (!json)
      session.print(`${contentsText(contents)}\n${state.verdict}${secretsText(secrets)}\n${archive?.text ?? ''}`);
    const startedMs = performance.now();
    // Its advice is for a cluster that continues the work.
    await restoreAll({ ...session, isJson: true, print: () => {}, warn: () => {} }, backup, false);
    const seconds = Math.ceil((readMs + performance.now() - startedMs) / 100) / 10;
    const found = {
      ...contentsJson(contents),
      ...state.json,
      secrets,
      ...(archive && { timelines: archive.json }),
      restore_seconds: seconds,
      ...(ui && { url, token }),
    };
    const access = ui ? `\nweb UI  ${url}/ui/\ntoken   ${token}\nCtrl-C stops it and deletes its data.\n` : '';
    session.print(json ? `${JSON.stringify(found)}\n` : `the restore took ${seconds} s\n${access}`);
    // A signal ends the process.
    if (ui) await new Promise(() => {});
    if (state.hasViolations || secrets.undecryptable?.length) return DRILL_FAILED;
    return box === undefined && secrets.count > 0 ? DRILL_INCOMPLETE : 0;
  });
  await stop();
}

async function readKeys(paths: readonly string[]): Promise<SecretBox | undefined> {
  const found: Uint8Array[] = [];
  for (const path of paths) {
    const files = new SecretFileReader();
    const key = await files.read('cluster-key-file', path, readKey);
    if (key === undefined)
      throw new CodedError('invalid', `--cluster-key-file ${path}: ${files.faults[0]?.message ?? 'is empty'}`);
    found.push(key);
  }
  const [first, ...others] = found;
  return first && new SecretBox([first, ...others]);
}

/** Fills `contents` and `secrets` as the rows pass. */
async function* inspected(
  { head, rows }: Backup,
  contents: BackupContents,
  secrets: SecretsCheck,
  box: SecretBox | undefined,
): AsyncGenerator<readonly BackupItem[]> {
  contents.head = head;
  yield [{ type: 'head', head }];
  for await (const batch of rows()) {
    for (const { key, value } of batch) {
      const kind = kindOfKey(key);
      if (kind !== 'secret' && kind !== 'receiver') continue;
      const row = decodeRow<RecordRow<'secret' | 'receiver'>>(Buffer.from(value));
      const name = kind === 'secret' ? row.name : sealedName(row.name);
      secrets.count += 1;
      if (box?.open(name, row.value.sealed) === undefined) secrets.undecryptable?.push(name);
    }
    const items = batch.map((row) => ({ type: 'row', row }) as const);
    contents.add(items);
    yield items;
  }
}

function secretsText({ count, undecryptable }: SecretsCheck): string {
  if (count === 0) return 'there are no secrets or receivers to decrypt';
  if (undecryptable === null) return 'secrets and receivers were not checked: pass --cluster-key-file';
  if (undecryptable.length === 0) return `the key decrypts all secrets and receivers (${count})`;
  const names = `${undecryptable.slice(0, NAMES_SHOWN).join(', ')}${undecryptable.length > NAMES_SHOWN ? ' …' : ''}`;
  return `the key cannot decrypt ${undecryptable.length} of ${count} secrets and receivers: ${names}`;
}
