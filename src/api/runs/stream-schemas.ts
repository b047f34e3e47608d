/** The header lines of a request stream's messages. */
import { integer, mapOf, object, optional, orNull, text, type ValueOf } from '../../base/json/shape.ts';

export const STREAM_REQUEST = object(
  {
    id: integer('unique among the requests in flight on this socket'),
    operation: text('`enqueue`'),
    name: text('the name of the job'),
    key: optional(text('the idempotency key')),
  },
  'StreamRequest',
);
export type StreamRequest = ValueOf<typeof STREAM_REQUEST>;

export const STREAM_RESPONSE = object(
  {
    id: orNull(integer('the `id` of the request; null if its header line was invalid')),
    status: integer('the HTTP status'),
    headers: mapOf(text(), 'the HTTP headers'),
  },
  'StreamResponse',
);
export type StreamResponse = ValueOf<typeof STREAM_RESPONSE>;
