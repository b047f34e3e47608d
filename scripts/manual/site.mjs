// Writes the manual's pages, browser code and search index.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { dirname, join, relative } from 'node:path/posix';
import { gzipSync } from 'node:zlib';
import { build, runnerImport } from 'vite';
import { layOut, readNavigation } from './layout.mjs';
import { forwardingPages } from './moved-pages.mjs';
import { renderMarkdown } from './render.mjs';
import { searchEntries } from './search-entries.mjs';
import { isCopied, markdownOf, sitePathOf } from './sources.mjs';

/** Larger text files also get a compressed copy, so that servers need not compress them. */
const UNCOMPRESSED_BYTES_MAX = 32_000;

/** Returns the paths of all sources: the given pages, and everything that they link to. */
export async function buildSite(firstPages, output) {
  const write = (path, content) => {
    mkdirSync(dirname(`${output}/${path}`), { recursive: true });
    writeFileSync(`${output}/${path}`, content);
    if (typeof content === 'string' && content.length > UNCOMPRESSED_BYTES_MAX)
      writeFileSync(`${output}/${path}.gz`, gzipSync(content));
    return path;
  };
  const writeAsset = (name, content) =>
    write(`assets/${createHash('sha256').update(content).digest('hex').slice(0, 8)}-${name}`, content);
  const sources = new Set(firstPages);
  const pages = new Map();
  for (const source of sources) {
    // A broken link fails the tests, but must not keep a node from being built.
    if (source.startsWith('..') || !existsSync(source)) console.error(`the manual links to a missing file: ${source}`);
    else if (isCopied(source)) write(sitePathOf(source), readFileSync(source));
    else pages.set(source, readPage(source, sources));
  }
  const { createIndex } = (await runnerImport(resolve('web/manual/search.ts'))).module;
  const assets = {
    ...(await bundleBrowserCode(output)),
    icon: writeAsset('bell.svg', readFileSync('web/bell.svg')),
    index: writeAsset('search.json', createIndex(searchEntries([...pages.values()]))),
  };
  const { version } = JSON.parse(readFileSync('package.json', 'utf8'));
  const navigation = readNavigation(pages);
  for (const page of [...pages.values(), ...forwardingPages()])
    write(page.path, layOut(page, { navigation, assets, version }));
  return [...sources];
}

/** Adds the targets of the page's links to `sources`. */
function readPage(source, sources) {
  const path = sitePathOf(source);
  const { html, sections } = renderMarkdown(markdownOf(source), (link) =>
    link.replace(/^[^#]+/, (file) => {
      const target = join(dirname(source), file).replace(/\/$/, '');
      sources.add(target);
      return relative(dirname(path), sitePathOf(target));
    }),
  );
  return { source, path, title: sections[0]?.title ?? source, html, sections };
}

async function bundleBrowserCode(output) {
  const { output: files } = await build({
    configFile: false,
    publicDir: false,
    logLevel: 'warn',
    base: './',
    build: {
      outDir: output,
      emptyOutDir: false,
      target: 'es2022',
      assetsInlineLimit: 0,
      reportCompressedSize: false,
      license: { fileName: 'licences.json' },
      rollupOptions: { input: 'web/manual/main.ts', checks: { pluginTimings: false } },
    },
  });
  const find = (extension) => files.find(({ fileName }) => fileName.endsWith(extension)).fileName;
  return { script: find('.js'), style: find('.css') };
}
