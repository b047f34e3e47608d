import { load } from 'js-yaml';

/**
 * Converts YAML to JSON for the Kubernetes library. From version 2, that library drops merge keys without an error, and
 * refuses continuation lines without indentation. kubectl accepts both, and stored jobs may have them.
 */
export function yamlAsJson(text: string): string {
  return JSON.stringify(load(text) ?? null);
}
