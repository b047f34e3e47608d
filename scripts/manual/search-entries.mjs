// Turns the pages' sections into the entries of the search index.

/** On these pages, each table row is a search result of its own. */
const GLOSSARIES = /^reference\/(job-fields|executors|settings|errors|metrics|alerts|outcomes|doctor)\./;
/** Tables of contents mention every topic, and explain none. */
const CONTENTS = /^(reference\/)?index\.html$/;

/** A section is also found by the words with which other pages link to it. */
export function searchEntries(pages) {
  const labels = new Map();
  for (const { path, sections } of pages)
    for (const { href, label, summary } of sections.flatMap(({ links }) => links)) {
      const id = new URL(href, `file:///${path}`).href.replace('file:///', '');
      labels.set(id, (labels.get(id) ?? new Set()).add(CONTENTS.test(path) ? summary : label.toLowerCase()));
    }
  return pages
    .filter(({ source, path }) => source.endsWith('.md') && !CONTENTS.test(path))
    .flatMap(entriesOf)
    .map((entry) => ({ ...entry, labels: [...(labels.get(entry.id) ?? [])].join(' ') }));
}

function entriesOf({ path, title: page, sections }) {
  return sections.flatMap(({ id, tag, title, text, rows }) => {
    const section = { id: tag === 'h1' ? path : `${path}#${id}`, page, title, text };
    if (!GLOSSARIES.test(path)) return { ...section, text: text + rows.map((row) => row.text).join('') };
    const parent = tag === 'h1' ? page : `${page} › ${title}`;
    return [section, ...rows.map((row) => ({ ...row, id: `${path}#${row.id}`, page: parent }))];
  });
}
