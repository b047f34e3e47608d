/** Extracts links and code blocks from Markdown. */
import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

/** Returns a page's relative link targets, ignoring code. */
export function linksOf(text: string): string[] {
  const prose = text.replace(/^```[\s\S]*?^```/gm, '').replace(/`[^`\n]*`/g, '');
  const targets = [...prose.matchAll(/\]\(([^)\s]+)\)/g)].map(([, target = '']) => target);
  return targets.filter((target) => !/^[a-z]+:/.test(target));
}

/** Returns the links to missing files in all pages under a folder. */
export async function deadLinks(folder: string): Promise<string[]> {
  const files = await readdir(folder, { recursive: true });
  const pages = files.filter((file) => file.endsWith('.md') && !file.includes('node_modules'));
  const dead: string[] = [];
  for (const page of pages) {
    for (const target of linksOf(await readFile(join(folder, page), 'utf8'))) {
      const [path = ''] = target.split('#');
      if (!existsSync(join(folder, path === '' ? page : join(dirname(page), path)))) dead.push(`${page}: ${target}`);
    }
  }
  return dead;
}

export interface ShellBlock {
  /** The zero-based line number of the opening fence. */
  readonly firstLine: number;
  /** The lines between the fences, as a script: prompts are removed, and lines of output are empty. */
  readonly lines: readonly string[];
  readonly outputs: readonly ShownOutput[];
}

/** The output that a `console` block shows for the command in `lines.slice(start, end)`. */
export interface ShownOutput {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/** Returns a page's `sh` blocks, and the `console` blocks that start with a prompt. */
export function shellBlocksOf(text: string): ShellBlock[] {
  return [...text.matchAll(/^```(sh|console(?=\n\$ ))\n([\s\S]*?)^```/gm)].map(({ index, 1: kind, 2: inner = '' }) => ({
    firstLine: text.slice(0, index).split('\n').length - 1,
    ...(kind === 'sh' ? { lines: inner.split('\n').slice(0, -1), outputs: [] } : parseTranscript(inner)),
  }));
}

function parseTranscript(transcript: string): Omit<ShellBlock, 'firstLine'> {
  const lines: string[] = [];
  const outputs: ShownOutput[] = [];
  for (const entry of transcript.split(/^\$ /m).slice(1)) {
    const rest = entry.split('\n').slice(0, -1);
    const command = rest.splice(0, rest.findIndex((line) => !line.endsWith('\\')) + 1);
    const text = rest.join('\n').trimEnd();
    if (text !== '') outputs.push({ start: lines.length, end: lines.length + command.length, text });
    lines.push(...command, ...rest.map(() => ''));
  }
  return { lines, outputs };
}
