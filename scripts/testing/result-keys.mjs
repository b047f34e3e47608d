// Decides what the result of a long test depends on: the product, its command and environment, and its own sources. Those are
// found by following every string that could be a path, so the rule errs towards running a test again.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** These files count only for the tests that refer to them. All others are the product. */
const NOT_PRODUCT =
  /^((test|bench|docs|examples|deploy|scripts(?!\/build|\/manual)|\.ci|\.github)\/|[^/]+\.(md|out|txt)$)/;
const BUILT_PRODUCT = ['dist/src', 'dist/replayers', 'web/dist'];
const NOT_BUILT_PRODUCT = /\.map$|\/built$|^web\/dist\/manual\//;
/** The runners list many tests without depending on them. */
const RUNNER = /^scripts\/(test\.mjs|testing\/(?!test-bundle))/;
const COMMENT = /^\s*(\/\/|\/\*|\* ).*$/gm;
/** The start of a string, with the strings that follow it, as in `join(root, 'docs', 'sso.md')`. */
const PATH = /(?:['"`]|\}\/)(?=([\w./@-]+(?:',\s*['`][\w./@-]+)*)(['"`?$ ]))/g;

export class ResultKeys {
  #root;
  #environment;
  /** The files of each path: the file itself, or all below the folder. */
  #files = new Map();
  #product;
  #references = new Map();
  #digests = new Map();

  /** `environment` is whatever else all results depend on. */
  constructor(root, environment) {
    this.#root = root;
    this.#environment = environment;
    const files = this.#git('ls-files', '-z', '--cached', '--others', '--exclude-standard')
      .filter((file) => existsSync(join(root, file)))
      .sort();
    for (const file of files)
      for (let path = file; path !== '.'; path = dirname(path))
        (this.#files.get(path) ?? this.#files.set(path, []).get(path)).push(file);
    const built = BUILT_PRODUCT.filter((folder) => existsSync(join(root, folder))).flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true }).map((file) => join(folder, file)),
    );
    this.#product = [...files.filter(isProduct), ...built.filter((file) => !NOT_BUILT_PRODUCT.test(file)).sort()];
  }

  /** The keys of the items, for the current content of their files. */
  of(items) {
    const product = hash(this.#product.map((file) => this.#digest(file)).join('\n'));
    return items.map((item) => {
      const sources = this.sourcesOf(item);
      const compiled = sources.filter((file) => file.endsWith('.ts')).map((file) => `dist/${file.slice(0, -2)}js`);
      const digests = [...sources, ...compiled].map((file) => this.#digest(file));
      const committed = item.clonesHead ? this.#committed(sources) : [];
      return hash(JSON.stringify([this.#environment, item.command, item.env, product, digests, committed]));
    });
  }

  /** The programs in the item's command, its `reads`, and everything that they refer to. */
  sourcesOf({ command, reads = [] }) {
    const programs = command.match(/\b(dist|scripts)\/[\w./-]+/g) ?? [];
    const sources = new Set([...programs, ...reads].flatMap((path) => this.#filesAt(path) ?? []));
    for (const file of sources) {
      if (!this.#references.has(file)) this.#references.set(file, this.#referencesOf(file));
      for (const other of this.#references.get(file)) sources.add(other);
    }
    return [...sources].sort();
  }

  #referencesOf(file) {
    if (isProduct(file) || RUNNER.test(file) || !/\.(ts|m?js)$/.test(file)) return [];
    const code = readFileSync(join(this.#root, file), 'utf8').replace(COMMENT, '');
    const folder = dirname(file);
    // Elsewhere, a word such as `deploy` is the name of a job or a token.
    const knowsRoot = file.startsWith('scripts/') || code.includes('projectRoot');
    const referenced = [...code.matchAll(PATH)].flatMap(([, text, end]) => {
      // If the rest of the path is computed, the whole folder counts.
      const parts = text.split(/',\s*['`]/);
      if (end === '$') parts.push(parts.pop().replace(/[^/]*$/, ''));
      const [first] = parts;
      const nearby = /[./]\w/.test(first) ? this.#filesAt(join(folder, first)) : undefined;
      const mayStartAtRoot = first.includes('/') || (knowsRoot && end !== ' ');
      return [...(nearby ?? []), ...(mayStartAtRoot ? this.#filesOfLongest(parts) : [])];
    });
    const isFixture = (other) => dirname(other) === folder && !/\.(ts|mjs|md)$/.test(other);
    const fixtures = this.#files.get(folder).filter(isFixture);
    return [...referenced, ...fixtures].filter((other) => !isProduct(other) && !other.endsWith('.test.ts'));
  }

  /** The later strings may be other arguments. The word `test` alone is not a path. */
  #filesOfLongest(parts) {
    const path = join(...parts);
    if (parts.length === 0 || path === 'test') return [];
    return this.#filesAt(path) ?? this.#filesOfLongest(parts.slice(0, -1));
  }

  #filesAt(path) {
    const source = path.replace(/^dist\/|\/$/g, '');
    return this.#files.get(source) ?? this.#files.get(source.replace(/\.js$/, '.ts'));
  }

  #committed(sources) {
    const isUsed = (file) => isProduct(file) || sources.includes(file) || !this.#files.has(file);
    return this.#git('ls-tree', '-rz', 'HEAD').filter((entry) => isUsed(entry.split('\t')[1]));
  }

  #digest(file) {
    const path = join(this.#root, file);
    const status = statSync(path, { throwIfNoEntry: false });
    if (!status?.isFile()) return file;
    const version = `${file} ${status.ctimeMs} ${status.size}`;
    if (!this.#digests.has(version)) this.#digests.set(version, hash(readFileSync(path)));
    return `${file} ${status.mode & 0o100} ${this.#digests.get(version)}`;
  }

  #git(...args) {
    return execFileSync('git', args, { cwd: this.#root, encoding: 'utf8', maxBuffer: 2 ** 26 })
      .split('\0')
      .filter(Boolean);
  }
}

function isProduct(file) {
  return !NOT_PRODUCT.test(file);
}

function hash(content) {
  return createHash('sha256').update(content).digest('hex');
}
