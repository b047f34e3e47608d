// The frame around each page. All addresses are relative, so that the site works under any path.
import { readFileSync } from 'node:fs';
import { join } from 'node:path/posix';
import { escapeHtml } from './render.mjs';

/** Returns the pages of each group in the table of `docs/README.md`. The last group includes the whole reference. */
export function readNavigation(pages) {
  const [contents, reference] = ['docs', 'docs/reference'].map((folder) => readFileSync(`${folder}/README.md`, 'utf8'));
  const listed = new Set(['docs/README.md']);
  const newPages = (folder, text) =>
    [...text.matchAll(/\]\(([^)#]+\.md)\)/g)]
      .map(([, target]) => join(folder, target))
      .filter((source) => pages.has(source) && !listed.has(source) && listed.add(source))
      .map((source) => pages.get(source));
  const groups = contents
    .split(/^\| \*\*/m)
    .slice(1)
    .map((rows) => ({ title: rows.split('*')[0], pages: newPages('docs', rows) }));
  groups.at(-1).pages.splice(1, 0, ...newPages('docs/reference', reference));
  return groups;
}

export function layOut(page, { navigation, assets, version }) {
  const root = '../'.repeat(page.path.split('/').length - 1);
  const link = (target, attributes) => `<a href="${root}${target.path}"${attributes}>${escapeHtml(target.title)}</a>`;
  const ordered = navigation.flatMap(({ pages }) => pages);
  const position = ordered.indexOf(page);
  const groups = navigation.map(({ title, pages }, index) => {
    const isOpen = position < 0 ? index === 0 : pages.includes(page);
    const links = pages.map((other) => link(other, other === page ? ' aria-current="page"' : ''));
    return `<details${isOpen ? ' open' : ''}><summary>${title}</summary>${links.join('')}</details>`;
  });
  const neighbours = Object.entries(position < 0 ? {} : { prev: ordered[position - 1], next: ordered[position + 1] })
    .filter(([, other]) => other !== undefined)
    .map(([relation, other]) => link(other, ` rel="${relation}"`));
  const outline = page.sections
    .filter(({ tag }) => tag === 'h2' || tag === 'h3')
    .map(({ id, tag, title }) => `<a class="${tag}" href="#${id}">${escapeHtml(title)}</a>`);
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<title>${escapeHtml(page.title)} · Carillon ${version}</title>
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<link rel="icon" type="image/svg+xml" href="${root}${assets.icon}">
<link rel="stylesheet" href="${root}${assets.style}">
<script type="module" src="${root}${assets.script}"></script>
</head>
<body>
<header>
<a class="skip-link" href="#page:content">Skip to content</a>
<a class="brand" href="${root}index.html"><img src="${root}${assets.icon}" width="20" height="20" alt="">Carillon manual</a>
<span class="version">${version}</span>
<button type="button" class="open-search" aria-keyshortcuts="/">Search<kbd aria-hidden="true">/</kbd></button>
<button type="button" class="open-menu" popovertarget="page:menu">Menu</button>
</header>
<div class="columns">
<nav class="menu" id="page:menu" aria-label="Manual" popover>${groups.join('\n')}</nav>
<main id="page:content"${page.path === 'index.html' ? ' class="home"' : ''} tabindex="-1">
${page.html}
${neighbours.length === 0 ? '' : `<nav class="neighbours" aria-label="Previous and next page">${neighbours.join('')}</nav>`}
</main>
${outline.length < 3 ? '' : `<nav class="outline" aria-label="On this page"><b>On this page</b>${outline.join('')}</nav>`}
</div>
<dialog aria-label="Search" data-root="./${root}" data-index="${assets.index}">
<div><input aria-label="Search the manual" placeholder="Search the manual" maxlength="200" autocapitalize="off" spellcheck="false" enterkeyhint="go"><button type="button">Close</button></div>
<ol></ol>
<p role="status"></p>
</dialog>
</body>
</html>
`;
}
