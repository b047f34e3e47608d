/** Finds the commands of a `container` or `kubernetes` job, which often pass a script to `sh -c`. */
import { parse } from 'yaml';
import { parseWords } from '../executor-kinds/container-kind.ts';
import type { Job } from '../job.ts';
import { shellQuote } from '../options/split-words.ts';

/** Parsing blocks its thread, so a longer manifest and further containers are not checked. */
const MANIFEST_CHARACTERS_MAX = 32_000;
const CONTAINERS_MAX = 8;

/** Returns them in shell syntax. */
export function containerCommands(config: Job['executorConfig']): readonly string[] {
  const { entrypoint, command, manifest } = config ?? {};
  const own = [entrypoint, command].flatMap((line) => parseWords(String(line ?? '')) ?? []);
  const others = containersIn(String(manifest ?? '')).map((container) => itemsOf(container, 'command', 'args'));
  return [own, ...others].map((words) =>
    words
      .filter((word) => typeof word === 'string')
      .map(shellQuote)
      .join(' '),
  );
}

function containersIn(manifest: string): readonly unknown[] {
  if (manifest === '' || manifest.length > MANIFEST_CHARACTERS_MAX) return [];
  try {
    const spec = fieldAt(parse(manifest, { logLevel: 'error', uniqueKeys: false }), 'spec');
    const pod = fieldAt(fieldAt(spec, 'jobTemplate', 'spec') ?? spec, 'template', 'spec');
    return itemsOf(pod, 'containers', 'initContainers').slice(0, CONTAINERS_MAX);
  } catch {
    // The node reports an invalid manifest when it runs the job.
    return [];
  }
}

function itemsOf(value: unknown, ...lists: readonly string[]): readonly unknown[] {
  return lists.flatMap((name) => fieldAt(value, name) ?? []);
}

function fieldAt(value: unknown, ...path: readonly string[]): unknown {
  return path.reduce<unknown>((parent, name) => (parent as Readonly<Record<string, unknown>> | null)?.[name], value);
}
