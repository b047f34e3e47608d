// Renders Markdown as HTML without inline styles, which the Content-Security-Policy forbids.
import { renderMermaidSVG } from 'beautiful-mermaid';
import highlighter from 'highlight.js/lib/core';
import MarkdownIt from 'markdown-it';
import { markSections, textOf } from './sections.mjs';

const LANGUAGES = ['bash', 'go', 'ini', 'javascript', 'json', 'nginx', 'python', 'shell', 'sql', 'typescript', 'yaml'];
/** Shorter code spans, such as flags, are not broken across lines. */
const UNBROKEN_CHARACTERS_MAX = 28;

for (const name of LANGUAGES)
  highlighter.registerLanguage(name, (await import(`highlight.js/lib/languages/${name}`)).default);
const markdown = new MarkdownIt({ html: true });

export const { escapeHtml } = markdown.utils;

/** `resolveLink` converts the target of each relative link or image. */
export function renderMarkdown(text, resolveLink) {
  const tokens = markdown.parse(text, {});
  for (const token of tokens.flatMap((block) => block.children ?? block))
    token.attrs &&= token.attrs.map(([name, value]) => {
      if (name === 'style') return ['class', value.replace('text-align:', '')];
      return [name, /^(href|src)$/.test(name) && !/^(#|[a-z]+:)/.test(value) ? resolveLink(value) : value];
    });
  labelCells(tokens);
  const sections = markSections(tokens);
  const html = markdown.renderer.render(tokens, markdown.options, {});
  // An empty cell is no header for a screen reader.
  return { sections, html: html.replace(/<th( class="\w+")?><\/th>/g, '<td></td>') };
}

// Boxes that scroll have a `tabindex`, so that the keyboard can scroll them.
Object.assign(markdown.renderer.rules, {
  table_open: () => '<div class="table" tabindex="0"><table>',
  table_close: () => '</table></div>',
  heading_close: (tokens, index) =>
    `<a class="anchor" href="#${tokens[index - 2].attrGet('id')}" aria-hidden="true" tabindex="-1"></a></${tokens[index].tag}>\n`,
  code_inline(tokens, index) {
    const { content } = tokens[index];
    return `<code${content.length > UNBROKEN_CHARACTERS_MAX ? ' class="long"' : ''}>${escapeHtml(content)}</code>`;
  },
  fence(tokens, index) {
    const { info: language, content } = tokens[index];
    try {
      if (language === 'mermaid') return renderDiagram(content);
    } catch (error) {
      console.error(`the manual shows a diagram as text: ${error.message}`);
    }
    const isKnown = highlighter.getLanguage(language) !== undefined;
    const code = isKnown ? highlighter.highlight(content, { language }).value : escapeHtml(content);
    return `<div class="code" data-language="${escapeHtml(language)}"><pre tabindex="0"><code>${code}</code></pre></div>\n`;
  },
  // Only anchors and comments are HTML. A placeholder such as <name> is text.
  html_inline(tokens, index) {
    const { content } = tokens[index];
    return /^<(a id=|\/a>|!--)/.test(content) ? content : escapeHtml(content);
  },
});

/** On a phone, cells are stacked, and each shows the heading of its column. */
function labelCells(tokens) {
  const headings = [];
  let column = 0;
  for (const [index, token] of tokens.entries()) {
    if (token.type === 'tr_open') column = 0;
    if (token.type === 'th_open') headings[column++] = textOf(tokens[index + 1]);
    if (token.type === 'td_open' && headings[column++]) token.attrSet('data-label', headings[column - 1]);
  }
}

/** `content.css` provides the colours. */
function renderDiagram(source) {
  const svg = renderMermaidSVG(source, { padding: 8 }).replace(/<style>.*?<\/style>| style="[^"]*"/gs, '');
  return `<div class="diagram" tabindex="0" role="img" aria-label="${escapeHtml(source)}">${svg}</div>\n`;
}
