/** Classifies errors from opening a data directory: transient, or in need of an operator. */
import { CodedError, messageOf } from '../base/errors.ts';

/** A full disk or quota, an I/O error, or too few file descriptors or memory. */
const TRANSIENT_CODES: ReadonlySet<unknown> = new Set(['ENOSPC', 'EDQUOT', 'EIO', 'EMFILE', 'ENFILE', 'ENOMEM']);
/** LevelDB reports the same errors only as text. */
const TRANSIENT_TEXT =
  /No space left on device|Disk quota exceeded|Input\/output error|Too many open files|Cannot allocate memory/;

/** Returns `storage-failed` if a supervisor should restart the node, and `directory-unusable` otherwise. */
export function openError(what: string, cause: unknown): CodedError {
  const text = messageOf(cause);
  const isTransient = TRANSIENT_CODES.has(codeOf(cause)) || TRANSIENT_TEXT.test(text);
  return new CodedError(isTransient ? 'storage-failed' : 'directory-unusable', `${what}: ${text}`, { cause });
}

/** True if LevelDB reports corruption, which neither waiting nor a restart fixes. */
export function isCorruptionError(error: unknown): boolean {
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    if ('code' in cause && cause.code === 'LEVEL_CORRUPTION') return true;
  }
  return false;
}

export function codeOf(error: unknown): unknown {
  return typeof error === 'object' && error !== null && 'code' in error ? error.code : undefined;
}
