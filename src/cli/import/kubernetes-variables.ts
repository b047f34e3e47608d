/** Resolves a container's environment and command as the kubelet does, for jobs that leave Kubernetes. */
import { sha256Hex } from '../../base/hash.ts';
import { type Fields, fieldsIn, listIn, wordsIn } from './manifests.ts';

export interface ResolvedContainer {
  readonly env: Fields | undefined;
  readonly command: readonly string[];
  readonly args: readonly string[];
  readonly notes: readonly string[];
}

/** Values that refer to each other can grow exponentially. Linux accepts no longer variable or argument. */
const EXPANDED_MAX = 128 * 1024;
const SECRET_NAME_MAX = 63;

export function resolveContainer(container: Fields, namespace: string): ResolvedContainer {
  /** Undefined for a variable whose value is not in the file. */
  const values = new Map<string, string | undefined>();
  const notes = new Set<string>();
  const hasEnvFrom = listIn(container, 'envFrom').length > 0;
  const expand = (text: string, isCommand: boolean): string => {
    let length = 0;
    return text.replace(/\$\$|\$\(([^)]*)\)/g, (reference, name?: string) => {
      if (name === undefined) return '$';
      const value = values.get(name);
      length += value?.length ?? 0;
      // A command cannot refer to secrets.
      if (value !== undefined && length <= EXPANDED_MAX && !(isCommand && value.includes('{secret:'))) return value;
      // Kubernetes leaves other names alone, such as a shell's `$(date)`.
      if (values.has(name) || (hasEnvFrom && /^\w+$/.test(name)) || /^\w+_SERVICE_(?:HOST|PORT)$/.test(name))
        notes.add(
          `nothing replaces ${reference} in ${isCommand ? 'the command' : 'env'}: read the variable in a shell`,
        );
      return reference;
    });
  };
  for (const variable of listIn(container, 'env')) {
    const name = String(variable['name']);
    const { name: secret, key, optional } = fieldsIn(variable, 'valueFrom', 'secretKeyRef');
    if (!variable['valueFrom']) values.set(name, expand(String(variable['value'] ?? ''), false));
    else if (secret && key) {
      const stored = secretName(`${namespace || 'default'}.${secret}.${key}`);
      values.set(name, `\${secret:${stored}}`);
      const remove = optional === true ? 'remove it from env, or ' : '';
      notes.add(
        `variable ${name} comes from the Secret ${secret}: ${remove}store its ${key} with carillon secret set ${stored}`,
      );
    } else {
      values.set(name, undefined);
      notes.add(`variable ${name} comes from a ConfigMap or the pod, and was dropped: add it to env`);
    }
  }
  if (hasEnvFrom) notes.add(`envFrom: its variables were dropped: add them to env, with \${secret:NAME} for secrets`);
  const command = wordsIn(container, 'command').map((word) => expand(word, true));
  const args = wordsIn(container, 'args').map((word) => expand(word, true));
  const known = [...values].filter(([, value]) => value !== undefined);
  return { env: known.length === 0 ? undefined : Object.fromEntries(known), command, args, notes: [...notes] };
}

function secretName(path: string): string {
  return path.length <= SECRET_NAME_MAX ? path : `${path.slice(0, SECRET_NAME_MAX - 9)}-${sha256Hex(path).slice(0, 8)}`;
}
