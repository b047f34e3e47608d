/** Entry point of a helper process that resolves host names; see `lookup-queue.ts`. */
import { closeInheritedFiles } from '../process/system-inherited-files.ts';
import type { Query } from './lookup-queue.ts';
import { resolveHere } from './system-lookup.ts';

// Otherwise, a job of the same user could open Node's inspector in this process.
process.on('SIGUSR1', () => {});
closeInheritedFiles();
process.on('message', (message) => {
  const [id, query] = message as [number, Query];
  resolveHere(query, (answer) => process.send?.([id, answer]));
});
// An ordinary exit would wait for the running lookups.
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
