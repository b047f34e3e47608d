/** Entry point of a helper process that resolves host names; see `lookup-queue.ts`. */
import { closeInheritedFiles } from '../process/system-inherited-files.ts';
import type { Query } from './lookup-queue.ts';
import { resolveHere } from './system-lookup.ts';

closeInheritedFiles();
process.on('message', (message) => {
  const [id, query] = message as [number, Query];
  resolveHere(query, (answer) => process.send?.([id, answer]));
});
// An ordinary exit would wait for the running lookups.
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
