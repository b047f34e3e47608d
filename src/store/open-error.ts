/** Classifies errors from opening a data directory: transient, or in need of an operator. */
import { CodedError, messageOf } from '../base/errors.ts';

/** A full disk or quota, an I/O error, or too few file descriptors or memory. */
const TRANSIENT_CODES: ReadonlySet<unknown> = new Set(['ENOSPC', 'EDQUOT', 'EIO', 'EMFILE', 'ENFILE', 'ENOMEM']);
/** LevelDB reports the same errors only as text. */
const TRANSIENT_TEXT =
  /No space left on device|Disk quota exceeded|Input\/output error|Too many open files|Cannot allocate memory/;
const DENIED_TEXT = /permission denied/i;
const DENIED_ADVICE =
  "; if a node has run there as another user, such as root, give the data directory back to this node's user with chown --recursive";

/** Returns `storage-failed` if a supervisor should restart the node, and `directory-unusable` otherwise. */
export function openError(what: string, cause: unknown): CodedError {
  const text = messageOf(cause);
  const isTransient = TRANSIENT_CODES.has(codeOf(cause)) || TRANSIENT_TEXT.test(text);
  const advice = DENIED_TEXT.test(text) ? DENIED_ADVICE : '';
  return new CodedError(isTransient ? 'storage-failed' : 'directory-unusable', `${what}: ${text}${advice}`, { cause });
}

/** Stored data has failed one of our own checks. */
export class DamageError extends CodedError {
  readonly finding: string;

  constructor(finding: string) {
    super('storage-failed', `the stored state of this server is damaged: ${finding}`);
    this.finding = finding;
  }
}

/** Damage to a LevelDB that LevelDB itself does not report. */
export function corruptionError(message: string): CodedError {
  return new CodedError('directory-unusable', message, { cause: new DamageError(message) });
}

/** LevelDB reports a table that is missing, or shorter than expected, as an I/O error. */
const LOST_TABLE = /^IO error: .*\.(ldb|sst): (No such file or directory|Invalid argument)/;

/** True if LevelDB or a checksum reports corruption, which neither waiting nor a restart fixes. */
export function isCorruptionError(error: unknown): boolean {
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    if (cause instanceof DamageError || LOST_TABLE.test(cause.message)) return true;
    if ('code' in cause && cause.code === 'LEVEL_CORRUPTION') return true;
  }
  return false;
}

export function codeOf(error: unknown): unknown {
  return typeof error === 'object' && error !== null && 'code' in error ? error.code : undefined;
}
