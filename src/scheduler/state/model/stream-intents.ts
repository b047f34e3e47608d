/** The writes to a job's stream ledger. */
import type { StreamCursor } from '../../../jobs/runs/stream-cursor.ts';
import type { StreamProgress } from '../../../jobs/runs/stream-ledger.ts';

/** Replaces cursor and ledger, if the job, its cursor and the ledger's previous revision are as the reader saw them. */
export interface NoteStream extends StreamProgress {
  readonly type: 'note-stream';
  readonly name: string;
  readonly checkedIndex: number;
  readonly afterCursor: StreamCursor | null;
}

/** Runs or dismisses the recorded ranges, or their parts between two sequence numbers. */
export interface SettleRanges {
  readonly type: 'settle-ranges';
  readonly name: string;
  readonly action: 'run' | 'dismiss';
  readonly from?: number;
  readonly to?: number;
}
