/** Works out when each write became safe from a power loss, assuming no more than POSIX guarantees. */
import { dirname } from 'node:path';
import { type SystemCall, writtenBytes } from './strace.ts';

export interface FileWrite {
  /** The new path, if the file was renamed afterwards. */
  readonly path: string;
  readonly bytes: Buffer;
  readonly startUs: number;
  /** When the bytes and all directory entries that lead to them were synced, or infinity. */
  readonly durableUs: number;
}

const NEVER = Number.POSITIVE_INFINITY;

export function fileWrites(calls: readonly SystemCall[], directory: string): readonly FileWrite[] {
  const named = (name: string): SystemCall[] => calls.filter((call) => call.name === name);
  const [opens, syncs, renames] = [named('open'), named('fsync'), named('rename')];
  const creations = calls.filter(({ name, flags }) => name === 'mkdir' || flags.includes('O_CREAT'));

  function syncedUs(path: string, change: SystemCall): number {
    return syncs.find((sync) => sync.path === path && sync.startUs >= change.endUs)?.endUs ?? NEVER;
  }

  function linkedUs(path: string, link = creations.find(({ strings }) => String(strings[0]) === path)): number {
    if (path === directory) return 0;
    return link === undefined ? NEVER : Math.max(syncedUs(dirname(path), link), linkedUs(dirname(path)));
  }

  function toFileWrite(write: SystemCall): FileWrite {
    const { descriptor, startUs } = write;
    const open = opens.findLast((call) => call.descriptor === descriptor && call.path === write.path && call.endUs <= startUs);
    const dataUs = open?.flags.some((flag) => /^O_D?SYNC$/.test(flag)) ? write.endUs : syncedUs(write.path, write);
    const rename = renames.find((call) => String(call.strings[0]) === write.path && call.startUs > startUs);
    const path = String(rename?.strings[1] ?? write.path);
    const durableUs = dataUs > (rename?.startUs ?? NEVER) ? NEVER : Math.max(dataUs, linkedUs(path, rename));
    return { path, bytes: writtenBytes(write), startUs, durableUs };
  }

  return named('write').filter(({ path }) => path.startsWith(`${directory}/`)).map(toFileWrite);
}
