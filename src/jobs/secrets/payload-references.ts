/**
 * Keeps payloads literal. Nodes resolve secret references in all options, so a payload is escaped on its way into an order.
 * Only a run that was stored before level 18 can have references in its payload (`hasReferences`).
 *
 * Executors differ in where they find references: in the values of a JSON input, anywhere in a text, never in base64.
 */
import { payloadOptionOf, takesJson } from '../executor-kinds/executor-kinds.ts';
import type { ExecutorConfig } from '../options/option-reader.ts';
import type { RunOverrides } from '../run.ts';
import { inputText, WRITTEN_INPUT } from '../values/raw-input.ts';
import { escapeExactly, mentionsSecrets, secretNamesIn, unescapeExactly } from './references.ts';

/** Converts a payload of storage format 1, which may have references and escapes. */
export function readReferences(overrides: RunOverrides): RunOverrides {
  if (overrides.payload?.includes('secret:') !== true) return overrides;
  const marked = { ...overrides, hasReferences: true } as const;
  if (secretsOfPayload(marked).length > 0) return marked;
  return { ...overrides, payload: mapStrings(overrides.acceptedFor ?? '', overrides.payload, unescapeExactly) };
}

/** Whether the options that are built from the overrides can have references or escapes. */
export function overridesMentionSecrets({ payload = '', executorConfig, inputValues }: RunOverrides): boolean {
  if (payload.includes('secret:')) return true;
  return (executorConfig ?? inputValues) !== undefined && mentionsSecrets(executorConfig, inputValues);
}

export function secretsOfPayload({ payload = '', hasReferences, acceptedFor = '' }: RunOverrides): readonly string[] {
  if (hasReferences !== true) return [];
  const names = new Set<string>();
  mapStrings(acceptedFor, payload, (text) => {
    for (const name of secretNamesIn(text)) names.add(name);
    return text;
  });
  return [...names];
}

/** Escapes whatever `executor` would take for a reference, although it was none when the payload was accepted. */
export function withEscapedPayload(executor: string, overrides: RunOverrides): RunOverrides {
  const { payload, hasReferences, acceptedFor = '' } = overrides;
  if (payload?.includes('secret:') !== true) return overrides;
  const escapeLiteral = (text: string, isKey: boolean): string =>
    hasReferences !== true || (isKey && takesJson(acceptedFor)) ? escapeExactly(text) : text;
  return { ...overrides, payload: mapStrings(executor, payload, escapeLiteral) };
}

/** Inputs are escaped one by one, because an update by key can combine those of several callers. */
export function withLiteralInputs(overrides: RunOverrides): RunOverrides {
  return mapInputs(overrides, escapeExactly);
}

export function mapInputs(overrides: RunOverrides, map: (text: string) => string): RunOverrides {
  if (overrides.inputValues === undefined) return overrides;
  const entries = Object.entries(overrides.inputValues);
  const mapped = entries.map(([name, value]) => [name, typeof value === 'string' ? map(value) : value]);
  return { ...overrides, inputValues: Object.fromEntries(mapped) };
}

/** A key of `input` is never a reference, but would be taken for one in the JSON text that accompanies the value. */
export function withLiteralKeys(config: ExecutorConfig): ExecutorConfig {
  const { input = null, [WRITTEN_INPUT]: written } = config;
  if (typeof written !== 'string' || !written.includes('secret:') || inputText(input, written) !== written)
    return config;
  const hide = (all: string, _string: string, colon?: string): string =>
    colon === undefined ? all : all.replaceAll('secret:', 'secret\\u003a');
  return { ...config, [WRITTEN_INPUT]: written.replace(STRING_OR_KEY, hide) };
}

const STRING_OR_KEY = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?/g;

/** Maps the strings of a payload in which the executor could find a reference. */
function mapStrings(executor: string, json: string, map: (text: string, isKey: boolean) => string): string {
  const { isBase64 = false, isJson = false } = payloadOptionOf(executor) ?? {};
  if (isBase64) return json;
  return json.replace(STRING_OR_KEY, (all: string, quoted: string, colon: string = '') => {
    const isKey = colon !== '';
    if (!quoted.includes('secret:') || (isKey && isJson)) return all;
    return JSON.stringify(map(JSON.parse(quoted) as string, isKey)) + colon;
  });
}
