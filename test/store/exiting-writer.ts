/** Like a server: a thread opens a LevelDB and writes to it, and the main thread has a second handle. Exits with code 7. */
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { isMainThread, parentPort, Worker } from 'node:worker_threads';
import { exitWithCode } from '../../src/base/process/system-native-work.ts';
import { openLevelStorage } from '../../src/store/level-storage.ts';

/** Small enough that compactions run all the time. */
const MEMORY_BYTES = 256 * 1024;
const directory = String(process.argv[2]);

if (isMainThread) {
  await once(new Worker(new URL(import.meta.url), { argv: [directory] }), 'message');
  await openLevelStorage(directory, MEMORY_BYTES);
  exitWithCode(7);
} else {
  const storage = await openLevelStorage(directory, MEMORY_BYTES);
  const write = promisify(storage.write.bind(storage));
  const row = () => ({ type: 'put', key: randomUUID(), value: randomBytes(600) }) as const;
  for (let batch = 1; ; batch += 1) {
    await write(Array.from({ length: 500 }, row));
    if (batch === 20) parentPort?.postMessage('busy');
  }
}
