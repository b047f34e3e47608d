/** Turns an attempt that the leader has assigned (`AttemptOrder`) into a `AttemptSpec`, decrypting its secrets. */

import type { SecretBox } from '../cluster/secret-box.ts';
import { attemptTraceparent } from '../jobs/runs/trace-context.ts';
import { resolveOptions, secretNames } from '../jobs/secrets/references.ts';
import type { AttemptSpec } from './executor.ts';
import { withPayload } from './ordered-payload.ts';
import type { PayloadUnpacker } from './payload-unpacker.ts';
import type { AttemptOrder } from './protocol.ts';

/** How many of the last output bytes are sent to the servers. As in Dkron; it fits in one NATS message. */
export const OUTPUT_BYTES_MAX = 256_000;

export interface SpecOptions {
  readonly secretBox?: SecretOpener;
  /** Without it, a stored payload is decompressed on this thread. */
  readonly unpacker?: PayloadUnpacker;
  /** The cluster exports a span for each attempt. Default: false. */
  readonly isTraced?: boolean;
}

/** Returns the spec for an executor, or an error message about a secret that is unavailable. */
export function specOfOrder(
  order: AttemptOrder,
  { secretBox, unpacker, isTraced = false }: SpecOptions,
): AttemptSpec | string {
  const { session: _session, startByMs: _startBy, secrets: _secrets, payload, ...rest } = order;
  const opened = openSecrets(order, secretBox);
  if (typeof opened === 'string') return opened;
  const filled = payload && withPayload(order.executor, opened.config, payload, unpacker?.take(payload));
  if (typeof filled === 'string') return filled;
  const stored = filled && { ...filled, hasStoredPayload: true as const };
  const outputBytesMax = Math.min(OUTPUT_BYTES_MAX, order.keepOutputBytes ?? OUTPUT_BYTES_MAX);
  const traceparent = attemptTraceparent(order.execution, order.headers, isTraced);
  const trace = traceparent === undefined ? {} : { traceparent };
  return { ...rest, ...opened, ...stored, ...trace, outputBytesMax };
}

export type SecretOpener = Pick<SecretBox, 'open'>;

/** Substitutes decrypted secrets into a job's options on the executing node. Returns an error message on failure. */
export function openSecrets(
  { executor, config, secrets }: Pick<AttemptOrder, 'executor' | 'config' | 'secrets'>,
  box: SecretOpener | undefined,
): Pick<AttemptSpec, 'config' | 'masked'> | string {
  if (secrets === undefined) return { config };
  const values = new Map<string, string>();
  for (const name of secretNames(executor, config)) {
    const sealed = Object.hasOwn(secrets, name) ? secrets[name] : undefined;
    if (sealed === undefined) return `there is no secret ${name}`;
    const value = sealed.startsWith(UNSEALED)
      ? Buffer.from(sealed.slice(UNSEALED.length), 'base64').toString('utf8')
      : box?.open(name, sealed);
    if (value === undefined) return `secret ${name} does not open: ${box === undefined ? NO_KEY : OTHER_KEY}`;
    values.set(name, value);
  }
  const masked = values.size === 0 ? {} : { masked: [...values.values()] };
  return { config: resolveOptions(executor, config, (name) => values.get(name) as string), ...masked };
}

/**
 * Decrypts an order's secrets for an agent that has no cluster key; TLS protects them on the way. A secret that cannot
 * be decrypted stays sealed, and the agent reports that.
 */
export function withUnsealedSecrets(order: AttemptOrder, box: SecretOpener): AttemptOrder {
  if (order.secrets === undefined) return order;
  const secrets = Object.entries(order.secrets).map(([name, sealed]) => {
    const value = box.open(name, sealed);
    return [name, value === undefined ? sealed : UNSEALED + Buffer.from(value).toString('base64')];
  });
  return { ...order, secrets: Object.fromEntries(secrets) };
}

/** No sealed value starts with this, because it is not base64. */
const UNSEALED = 'unsealed:';
const NO_KEY = 'this node has no --cluster-key-file, or the leader lacks the key that sealed it';
const OTHER_KEY = 'another cluster key has sealed it';
