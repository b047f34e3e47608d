// Pages of the previous release, and where their topic is now. Its command line and alert rules link to these addresses.
const MOVED_PAGES = {
  defaults: 'jobs',
  'reference/upgrade-notes': '../production#upgrade',
};

/** `web/manual/main.ts` follows the link on such a page, and keeps the reader's anchor unless the link has one. */
export function forwardingPages() {
  return Object.entries(MOVED_PAGES).map(([name, section]) => ({
    path: `${name}.html`,
    title: 'This page has moved',
    html: `<h1>This page has moved</h1>\n<p><a class="moved" href="${section.replace(/(?=#)|$/, '.html')}">Go to its new address</a>.</p>`,
    sections: [],
  }));
}
