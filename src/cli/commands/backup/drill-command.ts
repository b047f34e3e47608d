/** `carillon drill`: tests a backup by restoring it into a temporary node that cannot affect anything. */
import { Command } from 'commander';
import { exitOnUsageError } from '../../exit-codes.ts';
import { collect, fail } from '../common/session.ts';
import { addArchiveOptions } from './backup-argument.ts';
import type { DrillFlags } from './drill.ts';

export function drillCommand(): Command {
  const command = new Command('drill')
    .description('test a backup: restore it into a temporary local node that runs and sends nothing')
    .exitOverride(exitOnUsageError)
    .argument('<file>', 'backup file, s3://BUCKET/KEY, or the --backup-dir of a continuous backup')
    .option('--cluster-key-file <file>', 'check that this key decrypts the secrets and receivers; repeatable', collect)
    .option('--ui', 'afterwards, serve the read-only web UI and API on loopback until Ctrl-C')
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      '\nIgnores node settings and CARILLON_URL, and stores its data in TMPDIR.\nExits with 1 if a check fails, and with 2 if there are secrets but no key was given.\n\nExample:\n  carillon drill prod.jsonl.gz --cluster-key-file carillon.key',
    );
  return addArchiveOptions(command).action(async (file: string, flags: DrillFlags) => {
    const { drill } = await import('./drill.ts');
    await drill(file, flags, command.parent?.version() ?? '').catch((error: unknown) => fail(error, flags));
  });
}
