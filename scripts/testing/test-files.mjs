// Runs test files in one process, each as a suite of its own: `node scripts/testing/test-files.mjs FILE…`. Most take less time than
// the start of a process.
import { describe } from 'node:test';
import { pathToFileURL } from 'node:url';

for (const file of process.argv.slice(2)) {
  describe(file, async () => {
    await import(pathToFileURL(file).href);
  });
}
