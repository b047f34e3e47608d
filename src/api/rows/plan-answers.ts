/** The response schema of `plan`. */
import {
  as,
  listOf,
  object,
  optional,
  orNull,
  text,
  time,
  type ValueOf,
  whole,
  word,
  yesNo,
} from '../../base/shape.ts';
import { PROBLEM } from './answers.ts';
import { CHANGE } from './audit-answers.ts';

export const PLANNED = object(
  {
    name: orNull(text('as the document has it')),
    outcome: word(['created', 'changed', 'unchanged', 'refused'], 'what would become of the job'),
    modified_index: optional(orNull(whole('the version of the job, for `apply`; null: no job has the name'))),
    disabled: optional(yesNo('`true`: the job is disabled and stays so, since the document says nothing of it')),
    parents: optional(listOf(text(), 'the parent, its parent and so on, as far as they are stored')),
    changes: optional(listOf(CHANGE, 'each field that would change')),
    next_before: optional(listOf(time(), 'the next nominal times as the job is now')),
    next_after: optional(listOf(time(), 'the next ones with the change')),
    zone: optional(text('the time zone in which the schedule would be read')),
    warnings: optional(listOf(text(), 'what a put would warn of')),
    problem: optional(as(PROBLEM, 'why the job would be refused')),
  },
  'PlannedJob',
);
export type PlannedJob = ValueOf<typeof PLANNED>;
