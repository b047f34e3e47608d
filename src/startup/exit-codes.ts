/** Exit codes of a node. */
import type { ErrorCode } from '../base/errors.ts';

export interface ExitCode {
  readonly code: number;
  readonly meaning: string;
  /** Markdown for the reference; links are relative to `docs/reference/`. */
  readonly remedy?: string;
}

export const NODE_EXITS = {
  settings: {
    code: 2,
    meaning: 'a flag, a setting or the settings file is invalid',
    remedy: 'fix the setting named in the error message',
  },
  'address-in-use': {
    code: 3,
    meaning: 'an address that the node needs is already in use',
    remedy: 'stop the other process, change `http-addr`, or use another port in `join` on all nodes',
  },
  'foreign-directory': {
    code: 4,
    meaning: 'the data directory belongs to another node or cluster, or the cluster does not accept this node',
    remedy: 'stop the other node, or start this one with an empty directory and, if necessary, another name',
  },
  'newer-directory': {
    code: 5,
    meaning: 'this build is too old for the data directory or the cluster',
    remedy: 'install the version named in the error message',
  },
  'directory-unusable': {
    code: 6,
    meaning:
      'the data directory is unusable: it is locked by another process, its log is missing, or it cannot be read or written',
    remedy: 'use the newest directory, or [replace the server](../disaster-recovery.md#replace-a-server)',
  },
  'storage-failed': {
    code: 7,
    meaning: "the disk failed or is full, or this node's data is damaged or has diverged, which the next start repairs",
    remedy: 'free disk space, [check the disk](../disaster-recovery.md#damaged-data), restart',
  },
} as const satisfies Readonly<Partial<Record<ErrorCode, ExitCode>>>;

export const NODE_EXIT_CODES = Object.fromEntries(
  Object.entries(NODE_EXITS).map(([why, { code }]) => [why, code]),
) as Readonly<Partial<Record<ErrorCode, number>>> & { readonly settings: number };
