import { CodedError } from '../../base/errors.ts';
import { parseNatsUrl } from '../../base/net/nats-url.ts';
import type { NatsEndpoint } from '../../cluster/nats/nats-endpoint.ts';
import { shorten } from '../json.ts';

/** Like `parseNatsUrl`, but throws an error that names the invalid part. */
export function parseNatsAddress(text: string): NatsEndpoint {
  const endpoint = parseNatsUrl(text);
  if (endpoint !== undefined) return endpoint;
  const wrong = text.split(',').find((part) => parseNatsUrl(part) === undefined) ?? text;
  throw new CodedError('invalid', `'${shorten(wrong, 100)}' is not a NATS URL: use the form nats://host:4222`);
}
