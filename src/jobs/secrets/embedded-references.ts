/** Finds `secret:NAME` inside a longer text, where it is not resolved. */
import { RECORD_NAME_PATTERN } from '../names.ts';
import type { ExecutorConfig } from '../options/option-reader.ts';
import { mentionsSecrets, withSecrets } from './references.ts';

/** Escaped references, and the ARNs of AWS Secrets Manager. */
const LITERAL = /\$secret:|:secretsmanager:[\w-]*:\d*:secret:/g;
/** A preceding `n` or `t` may be the end of a JSON escape. */
const EMBEDDED = new RegExp(`(?:(?<![\\w{-])|(?<=\\\\[nt]))secret:(${RECORD_NAME_PATTERN})`, 'g');

/** Returns the names of the secrets. */
export function embeddedReferences(executor: string, config: ExecutorConfig): readonly string[] {
  if (!mentionsSecrets(config)) return [];
  const meant = JSON.parse(JSON.stringify(config).replace(LITERAL, '')) as ExecutorConfig;
  const sent = JSON.stringify(withSecrets(executor, meant, () => ''));
  return [...new Set([...sent.matchAll(EMBEDDED)].map(([, name = '']) => name))];
}
