/** Warnings, and the headers that carry them. Shared by the server, the client and the web UI. */
import { decodedOrLiteral } from '../base/net/percent-decode.ts';

/** The warnings that code tells apart. */
export const WARNING_REASONS = [
  'stale-read',
  'unused-retry',
  'field-not-stored',
  'rerun',
  'backfill-repeats',
  'unknown-result',
  'not-as-scheduled',
] as const;
export type WarningReason = (typeof WARNING_REASONS)[number];

export interface WarningFields {
  readonly message: string;
  readonly reason?: WarningReason | undefined;
  /** The length of the message without its remedy, for a client that offers the remedy in its own way. */
  readonly effectLength?: number | undefined;
}

export type Warning = string | WarningFields;

const TEXT_HEADER = 'Carillon-Warning';
const REASONS_HEADER = 'Carillon-Warning-Reasons';
const SEPARATOR = '; ';

export function fieldsOfWarning(warning: Warning): WarningFields {
  return typeof warning === 'string' ? { message: warning } : warning;
}

export function joinWarnings(warnings: readonly Warning[]): string {
  return warnings.map((warning) => fieldsOfWarning(warning).message).join(SEPARATOR);
}

/** The fields of a response body. */
export function warningLists(warnings: readonly Warning[]): {
  readonly warnings: readonly string[];
  readonly warning_reasons: readonly (WarningReason | null)[];
} {
  const all = warnings.map(fieldsOfWarning);
  return { warnings: all.map(({ message }) => message), warning_reasons: all.map(({ reason }) => reason ?? null) };
}

/** Percent-encodes anything that is not printable ASCII. The second header has one item for each part of the text. */
export function warningHeader(warnings: readonly Warning[]): Record<string, string> {
  if (warnings.length === 0) return {};
  const plain = joinWarnings(warnings);
  // Clients show a header unchanged if they cannot decode it, so a percent sign needs an escape only among other escapes.
  const text = /[^\x20-\x7e]|%[\da-f]{2}/i.test(plain)
    ? plain.replace(/\p{Surrogate}/gu, '\ufffd').replace(/[^\x20-\x7e]|%/gu, encodeURIComponent)
    : plain;
  const all = warnings.map(fieldsOfWarning);
  if (all.every(({ reason }) => reason === undefined)) return { [TEXT_HEADER]: text };
  const items = all.flatMap(({ message, reason = 'none', effectLength }) =>
    message.split(SEPARATOR).map(() => (effectLength === undefined ? reason : `${reason};effect=${effectLength}`)),
  );
  return { [TEXT_HEADER]: text, [REASONS_HEADER]: items.join(',') };
}

/** Reverses `warningHeader`. A warning that contains the separator comes back as several, each with its reason. */
export function readWarnings(header: (name: string) => string | null | undefined): readonly WarningFields[] {
  const text = header(TEXT_HEADER);
  if (!text) return [];
  const items = header(REASONS_HEADER)?.split(',') ?? [];
  return decodedOrLiteral(text)
    .split(SEPARATOR)
    .map((message, index) => {
      const [name, length] = items[index]?.trim().split(';effect=') ?? [];
      const reason = WARNING_REASONS.find((known) => known === name);
      return { message, ...(reason && { reason }), ...(length && { effectLength: Number(length) }) };
    });
}
