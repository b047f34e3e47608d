// Decides what each file of the repository becomes in the manual, so that links which leave `docs/` work offline.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, extname } from 'node:path/posix';

export function isCopied(source) {
  return /\.(png|svg|json)$/.test(source);
}

export function sitePathOf(source) {
  const path = source.startsWith('docs/') ? source.slice('docs/'.length) : `project/${source}`;
  return isCopied(source) ? path : `${path.replace(/README\.md$/, 'index').replace(/\.md$/, '')}.html`;
}

/** A folder is shown as a list of its files, and a program as a code block. */
export function markdownOf(source) {
  if (statSync(source).isDirectory()) return listFolder(source);
  const text = readFileSync(source, 'utf8');
  return source.endsWith('.md') ? text : `# ${source}\n\n~~~~~~${extname(source).slice(1)}\n${text.trimEnd()}\n~~~~~~`;
}

function listFolder(folder) {
  const names = readdirSync(folder).filter((name) => /^\w.*\.(md|ts|mjs|py|go|sh)$/.test(name));
  const items = names.sort().map((name) => {
    const [, title = name] = /^# (.+)/.exec(markdownOf(`${folder}/${name}`)) ?? [];
    return `- [${title}](${basename(folder)}/${name})`;
  });
  return [`# ${folder}`, ...items].join('\n');
}
