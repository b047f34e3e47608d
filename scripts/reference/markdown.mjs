// The Markdown elements of the generated reference pages.

export function page(title, ...parts) {
  return `# ${title}\n\n> Generated from the source by \`npm run reference\`. Do not edit this page.\n\n${parts.join('\n\n')}\n`;
}

/** Links to a heading of the same page. */
export function linkTo(heading) {
  return `[${heading}](#${heading.toLowerCase().replaceAll(' ', '-')})`;
}

/** Joins items as in "a, b and c". */
export function listOf(items) {
  return new Intl.ListFormat('en-GB').format(items);
}

export function table(head, rows) {
  const line = (cells) =>
    `| ${cells
      .map((cell) =>
        String(cell)
          .replace(/(?<!\\)\|/g, '\\|')
          .replace(/\n/g, ' '),
      )
      .join(' | ')} |`;
  return [line(head), line(head.map(() => '---')), ...rows.map(line)].join('\n').replace(/ {2}\|/g, ' |');
}

export function code(text) {
  return `\`${text}\``;
}

export function sentence(text) {
  return `${text[0].toUpperCase()}${text.slice(1)}${text.endsWith('.') ? '' : '.'}`;
}
