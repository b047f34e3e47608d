/** Reads the built manual. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../helpers/project-root.ts';

export const SITE = join(projectRoot(), 'web/dist/manual');
export const FILES = readdirSync(SITE, { recursive: true, encoding: 'utf8' }).filter((file) => file.includes('.'));
const texts = new Map<string, string>();

export function read(file: string): string {
  const text = texts.get(file) ?? readFileSync(join(SITE, file), 'utf8');
  texts.set(file, text);
  return text;
}

/** `link` is relative to the manual's root. */
export function isDead(link: string): boolean {
  const [file = '', anchor] = link.split('#');
  return !FILES.includes(file) || (anchor !== undefined && !read(file).includes(` id="${decodeURIComponent(anchor)}"`));
}

/** Checks an installation: the first page with its assets, its search index and every page that it links to. */
export async function assertServesManual(
  get: (path: string) => Promise<Pick<Response, 'status' | 'text'>>,
): Promise<void> {
  const index = await (await get('/ui/manual/')).text();
  assert.match(index, /<h1[^>]*>Carillon manual/);
  for (const file of new Set(index.match(/(?<= (?:href|src|data-index)=")[\w./-]+(?=[#"])/g))) {
    const response = await get(`/ui/manual/${file}`);
    assert.deepEqual([file, response.status, (await response.text()).length > 0], [file, 200, true]);
  }
}
