// `node scripts/testing/test-files.mjs FILE…` runs test files as suites in one process, because most take less time
// than starting a process.
import { describe } from 'node:test';
import { pathToFileURL } from 'node:url';

// Files load one at a time. Otherwise those that wait for the same top-level `await` would all add their tests to the
// suite of the first, which may have finished by then.
let loaded = Promise.resolve();
for (const file of process.argv.slice(2)) {
  describe(file, async () => {
    const load = () => import(pathToFileURL(file).href);
    const own = loaded.then(load, load);
    loaded = own;
    await own;
    // Tests start only once all files are loaded, so that their mocks cannot affect another file's setup.
    await loaded.catch(() => {});
  });
}
