/** kubectl reads YAML 1.1, in which `0755` is octal and `yes` is true, and it keeps dates as text. */
import { isPair, parseAllDocuments, type Scalar, visit } from 'yaml';

/** Respells such values, so that any YAML parser agrees with kubectl. Other text and line numbers stay the same. */
export function withKubectlValues(text: string): string {
  let respelled = '';
  let copied = 0;
  for (const document of parseAllDocuments(text, { prettyErrors: false })) {
    // After a syntax error, part of a string could pass for a value.
    if (document.errors.length > 0) continue;
    visit(document, {
      Scalar(role, scalar, path): void {
        const [name = '', parent = ''] = path.flatMap((node) => (isPair(node) ? [String(node.key)] : [])).reverse();
        const value = kubectlValue(scalar, role === 'value' && !TEXT_MAPS.test(parent) ? name : '');
        if (value === undefined || !scalar.range) return;
        respelled += text.slice(copied, scalar.range[0]) + JSON.stringify(value);
        copied = scalar.range[1];
      },
    });
  }
  return respelled + text.slice(copied);
}

function kubectlValue({ source = '', type, tag }: Scalar, field: string): number | boolean | string | undefined {
  if (tag !== undefined || type?.startsWith('BLOCK')) return undefined;
  // A manifest that is nested in a job file arrives as JSON, with its modes in quotes.
  if (/^(?:defaultMode|mode)$/.test(field) && /^0o?[0-7]+$/.test(source))
    return Number.parseInt(source.replace('o', ''), 8);
  if (type !== 'PLAIN') return undefined;
  if (FLAGS.has(field) && /^(?:y|yes|on|n|no|off)$/i.test(source)) return /^(?:y|on)/i.test(source);
  return /^\d{4}-\d\d?-\d\d?(?:[Tt ][\d:.Z +-]+)?$/.test(source) ? source : undefined;
}

/** The user chooses the keys of these maps, and their values are always text. */
const TEXT_MAPS = /^(?:labels|annotations|matchLabels|nodeSelector|volumeAttributes|options)$/;

const FLAGS: ReadonlySet<string> = new Set([
  ...['suspend', 'manualSelector', 'readOnly', 'optional', 'stdin', 'stdinOnce', 'tty'],
  ...['hostIPC', 'hostNetwork', 'hostPID', 'hostUsers', 'setHostnameAsFQDN', 'shareProcessNamespace'],
  ...['automountServiceAccountToken', 'enableServiceLinks'],
  ...['allowPrivilegeEscalation', 'privileged', 'readOnlyRootFilesystem', 'runAsNonRoot'],
]);
