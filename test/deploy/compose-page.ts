/** The commands and override files of docs/compose.md, by heading. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { type ShellBlock, shellBlocksOf } from '../helpers/markdown.ts';
import { projectRoot } from '../helpers/project-root.ts';

export const PAGE: string = readFileSync(join(projectRoot(), 'docs', 'compose.md'), 'utf8');
/** compose-recovery.test.ts runs these sections, and compose-manual.test.ts all others. */
export const RECOVERY_SECTIONS: readonly string[] = [
  'Continuous backup',
  'Undo a deletion',
  'Restore a lost cluster',
  'Recover from one server',
];

export function blocksOf(heading: string): readonly ShellBlock[] {
  return shellBlocksOf(sectionOf(heading));
}

export function blockOf(heading: string, index = 0): ShellBlock {
  const block = blocksOf(heading)[index];
  assert.ok(block, `${heading} has no block ${index}`);
  return block;
}

export function servicesOf(heading: string): Readonly<Record<string, Readonly<Record<string, unknown>>>> {
  return parse(/```yaml\n(.*?)```/s.exec(sectionOf(heading))?.[1] ?? '').services;
}

function sectionOf(heading: string): string {
  return PAGE.split(/^#+ /m).find((section) => section.startsWith(`${heading}\n`)) ?? '';
}
