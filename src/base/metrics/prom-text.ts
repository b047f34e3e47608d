/** Parses the Prometheus text format as prom-client writes it: HELP, TYPE and samples for each family. */
import type { Labels, Sample } from '../telemetry.ts';

export interface Family {
  readonly name: string;
  readonly kind: string;
  /** The HELP and TYPE lines. */
  readonly head: string;
  readonly lines: string[];
}

export function readFamilies(text: string): Family[] {
  const families: Family[] = [];
  let help = '';
  for (const line of text.split('\n')) {
    if (line.startsWith('# HELP ')) help = `${line}\n`;
    else if (line.startsWith('# TYPE ')) {
      const [, , name = '', kind = ''] = line.split(' ', 4);
      families.push({ name, kind, head: `${help}${line}\n`, lines: [] });
      help = '';
    } else if (line !== '' && !line.startsWith('#')) families.at(-1)?.lines.push(line);
  }
  return families;
}

/** Parses a line such as `name{label="text"} 5`. */
export function readSample(line: string): Sample & { readonly name: string } {
  const end = line.lastIndexOf(' ');
  const brace = line.indexOf('{');
  const name = line.slice(0, brace < 0 ? end : brace);
  const labels: Labels =
    brace < 0
      ? {}
      : Object.fromEntries(
          [...line.slice(brace, end).matchAll(LABEL)].map(([, label = '', text = '']) => [
            label,
            text.replace(/\\(.)/g, (_, mark: string) => (mark === 'n' ? '\n' : mark)),
          ]),
        );
  return { name, labels, value: Number(line.slice(end).replace('Inf', 'Infinity')) };
}

const LABEL = /(\w+)="((?:[^"\\]|\\.)*)"/g;
