/**
 * Preloaded into each server of the `memory` benchmark, as `heap-hook.js?<directory>`. Each thread listens on a socket
 * there, and responds with its heap size after a full collection. A request is empty, or the path for a heap snapshot.
 */
import { createServer } from 'node:net';
import { join } from 'node:path';
import { getHeapStatistics, writeHeapSnapshot } from 'node:v8';
import { isMainThread, workerData } from 'node:worker_threads';

const directory = decodeURIComponent(new URL(import.meta.url).search.slice(1));
const thread: string | undefined = isMainThread ? 'main' : workerData?.thread;

const server = createServer((socket) =>
  socket.once('data', (line) => {
    const snapshotPath = line.toString().trim();
    (globalThis.gc as () => void)();
    const bytes = getHeapStatistics().used_heap_size;
    if (snapshotPath !== '') writeHeapSnapshot(snapshotPath);
    socket.end(String(bytes));
  }),
);
// A socket that is open at start-up would keep the server from restarting itself with its memory settings.
if (isMainThread) process.once('worker', listen);
else if (thread !== undefined) listen();

function listen(): void {
  server.listen(join(directory, `${process.pid}-${thread}`)).unref();
}
