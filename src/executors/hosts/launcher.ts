import type { Readable } from 'node:stream';
import type { ShellOptions } from '../../jobs/options/shell-options.ts';

/** A child process to start, with its complete environment. Plain data. */
export interface ChildCommand extends ShellOptions {
  /** Time between TERM and KILL whenever it is terminated early. */
  readonly graceMs: number;
  /** Give stdout and stderr separate pipes. */
  readonly isSplit: boolean;
}

export interface LaunchListener {
  /**
   * The child is running as leader of its own session and process group. Each output ends when its last writer closes
   * it. With `isSplit`, stdout comes first.
   */
  started(pid: number, outputs: readonly Readable[]): void;
  /** The child could not be started. No other callback follows. */
  failed(text: string): void;
  /** The leader process has exited. Output may still arrive. */
  exited(exitCode: number | null, signal: string | null): void;
}

/**
 * Starts child processes. `system-spawn-launcher.ts` handles any command. `system-starter-launcher.ts` is the cheapest
 * for simple commands, and `system-sh-launcher.ts` replaces it where the starter was not built.
 */
export interface Launcher {
  /** Never throws. */
  launch(command: ChildCommand, listener: LaunchListener): void;
}
