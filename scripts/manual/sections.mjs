// Splits a parsed page into the sections that links and search results can point to.

/**
 * Gives each heading the anchor that it has on GitHub. A table row that defines a name gets one too: `NAME` on the page's
 * top level, and `HEADING-NAME` below. Returns the sections with their plain text and links, and those rows separately.
 */
export function markSections(tokens) {
  const ids = new Set();
  const mark = (token, wanted) => {
    let id = wanted;
    for (let number = 1; ids.has(id); number++) id = `${wanted}-${number}`;
    ids.add(id);
    token.attrSet('id', id);
    return id;
  };
  const sections = [];
  let row;
  for (const [index, token] of tokens.entries()) {
    const section = sections.at(-1);
    section?.links.push(...linksIn(token, tokens[index + 3]));
    if (token.type === 'heading_open') {
      const title = textOf(tokens[index + 1]);
      sections.push({ id: mark(token, slugOf(title)), tag: token.tag, title, text: '', rows: [], links: [] });
    } else if (section === undefined || ['heading_open', 'th_open'].includes(tokens[index - 1].type)) continue;
    else if (token.type === 'tr_open' && isName(tokens[index + 2])) {
      const title = textOf(tokens[index + 2]);
      row = { id: mark(token, section.tag === 'h1' ? title : `${section.id}-${title}`), title, text: '' };
      section.rows.push(row);
    } else if (token.type === 'tr_close') row = undefined;
    else if (token.content !== '' && token.type !== 'html_block')
      (row ?? section).text += `${textOf(token)}${tokens[index + 2]?.type === 'td_open' ? ' · ' : ' '}`;
  }
  return sections;
}

/** In a table of contents, the `next` cell summarises the linked page. */
function linksIn({ children }, next) {
  return (children ?? []).flatMap((child, index) =>
    child.type === 'link_open'
      ? { href: child.attrGet('href'), label: children[index + 1].content, summary: next ? textOf(next) : '' }
      : [],
  );
}

function isName({ content }) {
  return /^`[\w.-]+`$/.test(content);
}

export function textOf({ type, children, content }) {
  if (type === 'softbreak') return ' ';
  return children?.map(textOf).join('') ?? content.replace(/^<\/?a\b.*/, '').replace(/\s+/g, ' ');
}

function slugOf(title) {
  return title
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\s_-]/gu, '')
    .trim()
    .replace(/\s/g, '-');
}
