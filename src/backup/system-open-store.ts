import type { BackupStore } from './backup-store.ts';
import { openFolderStore } from './system-folder-store.ts';
import { isS3, openS3Store } from './system-s3-store.ts';

/** `location` is a directory or `s3://bucket/prefix`. */
export function openStore(place: string): BackupStore {
  return isS3(place) ? openS3Store(place, process.env) : openFolderStore(place);
}
