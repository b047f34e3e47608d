import type { OperationName } from '../../../../src/api/operation-table.ts';
import type { Team } from '../team.ts';

/** Something that a team does. A step asserts nothing: it records its requests and what they refer to. */
export interface Step {
  /** The write operations that must have been accepted before a seed can pass. */
  readonly operations?: readonly OperationName[];
  /** The routes by which work must have been accepted before a seed can pass. */
  readonly routes?: readonly string[];
  /** Likewise, the CLI commands that must have succeeded. */
  readonly commands?: readonly string[];
  /** Likewise, the counts of the coverage group `checked`. */
  readonly checks?: readonly string[];
  /** A seed that stays below this feature level only has to take the step. */
  readonly level?: number;
  run(team: Team): Promise<void>;
}

export type Steps = Readonly<Record<string, Step>>;

export function times<Value>(count: number, create: () => Value): Value[] {
  return Array.from({ length: count }, create);
}
