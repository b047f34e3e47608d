/** Records a server's `hold-feature-level` for `cluster recover`, which runs without the server's settings. */
import type { Disk } from '../store/disk.ts';

const HOLD_FILE = 'held-level';

export async function readHeldLevel(disk: Disk): Promise<number | undefined> {
  return Number(new TextDecoder().decode(await disk.readFile(HOLD_FILE))) || undefined;
}

export async function recordHeldLevel(disk: Disk, level: number | undefined): Promise<void> {
  if (level !== (await readHeldLevel(disk))) await disk.replaceFile(HOLD_FILE, Buffer.from(String(level ?? '')));
}
