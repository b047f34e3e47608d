// Pages that a release had, and where their topic is now. Bookmarks and older command lines still use these addresses.
const MOVED_PAGES = {
  actors: 'internals/actors',
  agents: 'operations#agents-and-join-tokens',
  bullmq: 'migrate#from-bullmq-or-pg-boss',
  cluster: 'internals/cluster',
  concepts: 'guarantees#concepts',
  defaults: 'jobs',
  deploy: 'production',
  dkron: 'migrate#from-dkron',
  encryption: 'networking#encryption',
  'lost-or-repeated-work': 'reference/lost-or-repeated-work',
  proxy: 'networking#outbound-proxy',
  regions: 'networking#zones-and-regions',
  'reverse-proxy': 'networking#reverse-proxies-and-load-balancers',
  sso: 'access#single-sign-on-sso',
  'web-ui': 'reference/web-ui',
  webhooks: 'api#incoming-webhooks',
};

/** `web/manual/main.ts` follows the link on such a page, and keeps the anchor that the reader asked for. */
export function forwardingPages() {
  return Object.entries(MOVED_PAGES).map(([name, section]) => ({
    path: `${name}.html`,
    title: 'This page has moved',
    html: `<h1>This page has moved</h1>\n<p><a class="moved" href="${section.replace(/(?=#)|$/, '.html')}">Go to its new address</a>.</p>`,
    sections: [],
  }));
}
