/** Collects the problems of one script, and the edits that correct them. */
import type { Span, Step } from './tree.ts';

export type ProblemKind =
  | 'unchecked'
  | 'background'
  | 'wait'
  | 'pipe'
  | 'inner-pipe'
  | 'condition'
  | 'hidden'
  | 'guard'
  | 'skipped'
  | 'idle'
  | 'sigpipe'
  | 'redirect';

export class Findings {
  readonly source: string;
  /** Only the first problem of each kind is reported. */
  readonly problems = new Map<ProblemKind, string>();
  isCorrectable = true;
  needsPipefail = false;
  /** Whether turning on `pipefail` could change the answer of a condition, or fail a healthy run. */
  isPipefailRisky = false;
  /** How many programs the correction requires to succeed, whose failure is lost today. */
  strictPrograms = 0;
  readonly #edits: (Span & { readonly text: string })[] = [];

  constructor(source: string) {
    this.source = source;
  }

  report(kind: ProblemKind, text: string): void {
    if (!this.problems.has(kind)) this.problems.set(kind, text);
  }

  textOf({ pos, end }: Span): string {
    return this.source.slice(pos, end);
  }

  /** Insertions at one position keep their order, so insert a prefix before visiting a step, and a suffix afterwards. */
  insert(pos: number, text: string): void {
    this.replace({ pos, end: pos }, text);
  }

  replace({ pos, end }: Span, text: string): void {
    this.#edits.push({ pos, end, text });
  }

  corrected(): string | undefined {
    if (!this.isCorrectable) return undefined;
    let result = '';
    let from = 0;
    for (const { pos, end, text } of this.#edits.sort((left, right) => left.pos - right.pos || left.end - right.end)) {
      result += this.source.slice(from, pos) + text;
      from = end;
    }
    return result + this.source.slice(from);
  }
}

/** How a step is run, and what becomes of its exit status. */
export interface Scope {
  readonly findings: Findings;
  /** Checks a nested step of any type. */
  readonly check: (step: Step, scope: Scope) => void;
  /** Whether the step's failure keeps the next command from running, which a correction must preserve. */
  readonly isGuard?: boolean;
  /** Whether the step writes to a pipe. */
  readonly isProducer: boolean;
  /** Whether the step's output is assigned to a variable. */
  readonly isCaptured?: boolean;
  /** The number of enclosing shells and function calls. */
  readonly depth: number;
  /** The bodies of the shell's functions that have not been checked for a call yet. */
  readonly functions: Map<string, readonly Step[]>;
  readonly functionNames: Set<string>;
  /** How much more text of inner shells may be checked. All scopes of a command share it. */
  readonly budget: { characters: number };
  /** By topic; see `cautions.ts`. All scopes of a command share them. */
  readonly cautions: Map<string, string>;
  readonly successCodes: readonly number[];
  readonly hasPipefail: boolean;
  /** `set -e`; `declined` after an explicit `set +e`. */
  readonly errexit: 'on' | 'off' | 'declined';
  /** `corrected`: the status is lost, but counts in the corrected command. */
  readonly status: 'counts' | 'corrected' | 'tested' | 'ignored';
  /** A shell ignores `set -e` on the left of `&&` and `||`. */
  readonly ignoresErrexit: boolean;
  /** False if `exit` would skip an error handler, a cleanup or the rest of a loop. */
  readonly mayExit: boolean;
  /** The exit statuses besides 0 that mean success. Empty unless the step is the last one. */
  readonly accepted: readonly number[];
}

export function counts({ status }: Scope): boolean {
  return status === 'counts' || status === 'corrected';
}

/** Reports a step that fails although nothing went wrong. */
export function reportFalseFailure({ findings, status }: Scope, kind: ProblemKind, text: string): void {
  if (status === 'counts') findings.report(kind, text);
}
