// Which tests a change reaches: `node scripts/affected.mjs FILE…` names the test files that import these sources, the nearest
// first. The built files tell: types are gone there, and a program that is started by its path counts like an import.
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join, posix, sep } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

/** Workers are also named without their folder. */
const BUILT_FILE = /(['"`])(\.{1,2}\/(?:\$\{[^}]*\}|[^'"`\s$])+|[\w-]+\.worker)\.js\1/g;

/** How the built files below `root` import one another. Files are named without extension, as `src/jobs/retry`. */
export class Imports {
  #importers = new Map();

  constructor(root) {
    const names = readdirSync(join(root, 'dist'), { recursive: true }).map((name) => name.split(sep).join('/'));
    const files = names.filter((name) => name.endsWith('.js')).map(stemOf);
    for (const file of files) this.#importers.set(file, new Set());
    for (const file of files) {
      for (const [, , path] of readFileSync(join(root, 'dist', `${file}.js`), 'utf8').matchAll(BUILT_FILE)) {
        const imported = posix.join(posix.dirname(file), path);
        for (const one of imported.includes('${') ? files.filter(fits(imported)) : [imported])
          this.#importers.get(one)?.add(file);
      }
    }
  }

  /** All that these sources reach, and how many imports lie between; the nearest first. */
  reachedBy(sources) {
    const distances = new Map(sources.map(stemOf).map((file) => [file, 0]));
    // The map grows under the loop, which sees each file after all nearer ones.
    for (const [file, distance] of distances)
      for (const importer of this.#importers.get(file) ?? [])
        if (!distances.has(importer)) distances.set(importer, distance + 1);
    return distances;
  }

  /** Names of test files, as `scheduler/placing`. Namesakes of the sources come first, then the nearest. */
  testsOf(sources) {
    const names = new Set(sources.map(nameOf));
    const tests = [...this.reachedBy(sources).keys()].flatMap((file) => /^test\/(.+)\.test$/.exec(file)?.[1] ?? []);
    return [...tests.filter((test) => names.has(nameOf(test))), ...tests.filter((test) => !names.has(nameOf(test)))];
  }
}

/** Files that differ from the last commit, with new ones and without deleted ones. */
export function changedFiles(root) {
  const git = (...words) => execFileSync('git', words, { cwd: root, encoding: 'utf8' }).split('\0').filter(Boolean);
  const changed = git('diff', '--name-only', '--relative', '--diff-filter=d', '-z', 'HEAD');
  return [...changed, ...git('ls-files', '--others', '--exclude-standard', '-z')];
}

function fits(template) {
  const parts = template.split(/\$\{[^}]*\}/).map((part) => part.replace(/[.\\+]/g, '\\$&'));
  const pattern = new RegExp(`^${parts.join('[^/]*')}$`);
  return (file) => pattern.test(file);
}

function stemOf(file) {
  return file.replace(/\.(ts|tsx|js)$/, '');
}

function nameOf(file) {
  return posix.basename(stemOf(file)).replace(/\.test$/, '');
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const imports = new Imports(fileURLToPath(new URL('..', import.meta.url)));
  console.log(imports.testsOf(process.argv.slice(2)).join('\n'));
}
