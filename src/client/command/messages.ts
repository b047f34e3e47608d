/** What the supervisor and its children exchange. The tag is not `type`, since applications may call `process.send`. */
import type { CodedError } from '../../base/errors.ts';
import type { AttemptUpdate } from '../work/attempt.ts';
import type { AbortReason } from '../work/attempt-aborted-error.ts';
import type { AttemptSpec } from '../work/port.ts';
import type { WorkerSettings } from './definition.ts';

/** Followed by the supervisor's process ID and the module's path. */
export const CHILD_FLAG = '--child-of';
export const PULSE_MS = 500;

export type ToChild =
  | { readonly carillon: 'start'; readonly spec: AttemptSpec }
  | {
      readonly carillon: 'abort';
      readonly execution: string;
      readonly reason: AbortReason;
      readonly isHandedBack: boolean;
    }
  /** The response to `flush`. */
  | {
      readonly carillon: 'flushed';
      readonly request: number;
      readonly error?: Pick<CodedError, 'code' | 'message' | 'reason'>;
    }
  | { readonly carillon: 'exit' };

export type FromChild =
  | { readonly carillon: 'ready'; readonly settings: WorkerSettings }
  /** It could not load the module, and exits. Its replacement must import this loader first. */
  | { readonly carillon: 'needs-loader'; readonly loader: string }
  /** Shows that its event loop is running. */
  | { readonly carillon: 'pulse' }
  /** A handler awaits its save. `checkpoint` is absent if an update has carried it. */
  | ({ readonly carillon: 'flush'; readonly execution: string; readonly request: number } & Pick<
      AttemptUpdate,
      'checkpoint'
    >)
  /** `memoryBytes` is measured only when the attempt has ended. */
  | ({ readonly carillon: 'update'; readonly execution: string; readonly memoryBytes: number } & AttemptUpdate);
