import type { ValidationError } from '../../base/errors.ts';
import { Mask } from '../../base/text/mask.ts';

/** Formats invalid options for a run's output, one per line, with the `masked` values hidden. */
export function formatOptionErrors(
  executor: string,
  errors: readonly ValidationError[],
  masked: readonly string[] = [],
): string {
  const mask = new Mask(masked);
  const lines = errors.map(({ field, value, allowed, message }) => {
    const text = value === null ? '' : ` ${mask.json(JSON.stringify(value))}`;
    const shown = text.length > VALUE_CHARACTERS_MAX ? `${text.slice(0, VALUE_CHARACTERS_MAX)}…` : text;
    return mask.text(`${executor}: ${field}${shown}: ${message}; allowed: ${allowed}\n`);
  });
  return lines.join('');
}

const VALUE_CHARACTERS_MAX = 100;
