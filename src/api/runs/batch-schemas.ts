/** The response shapes of batches. */
import { integer, text } from '../../base/json/shape.ts';

export const BATCH_COUNTS = {
  id: text('the batch ID'),
  job: text('the name of the job'),
  runs: integer('how many runs it has'),
  succeeded: integer('how many of them succeeded'),
  failed: integer('how many failed on at least one node'),
  cancelled: integer('how many were cancelled'),
  missed: integer('how many were missed'),
};
