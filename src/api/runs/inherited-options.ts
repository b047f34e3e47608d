/** The schemas of the enqueue options that a run keeps, and of those that a schedule or a follow-up gives to its runs. */
import { as, integer, mapOf, optional, text } from '../../base/json/shape.ts';
import { ENQUEUE_OPTIONS, KEPT_OPTIONS, type KeptOption } from '../../jobs/runs/enqueue-options.ts';
import { retryParts } from '../../jobs/runs/retry.ts';

const SHAPES = {
  name: optional(text()),
  duration: optional(text()),
  number: optional(integer()),
  map: optional(mapOf(text())),
  retry: optional(retryParts.shape),
};

type KeptFields = { readonly [Option in KeptOption as Option['json']]: (typeof SHAPES)[Option['kind']['type']] };

export function keptOptionFields(describe: (option: KeptOption) => string): KeptFields {
  const fields = KEPT_OPTIONS.map(([, option]) => [
    option.json,
    optional(as<unknown>(SHAPES[option.kind.type], describe(option))),
  ]);
  return Object.fromEntries(fields) as KeptFields;
}

export const INHERITED_OPTIONS = {
  priority: optional(integer('the priority of its runs; default: that of the queue')),
  concurrency_key: optional(text(ENQUEUE_OPTIONS.concurrencyKey.meaning)),
  ...keptOptionFields(({ meaning }) => meaning),
};
