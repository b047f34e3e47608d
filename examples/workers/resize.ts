/**
 * A worker for the job resize-ts; it runs until SIGTERM. Create the job first. Run it with:
 *
 *   carillon job add resize-ts --executor worker
 *   CARILLON_URL=http://127.0.0.1:8080 node resize.ts
 */
import { connect } from 'carillon';

interface Image {
  readonly name: string;
  readonly width: number;
  readonly seconds?: number;
}

const carillon = await connect(undefined, { caller: 'resize.ts', note: console.error });
const worker = carillon.work(
  'resize-ts',
  async ({ name, width, seconds = 0 }: Image, { signal, log, progress, fail }) => {
    log(`resizes ${name}`);
    if (width <= 0) fail('an image has a width', { retry: false });
    for (let step = 0; step < 4; step += 1) {
      progress(25 * step, 'pixels');
      await new Promise((resolve) => setTimeout(resolve, 250 * seconds));
      signal.throwIfAborted();
    }
    return { name, width: Math.floor(width / 2) };
  },
  { slots: 4 },
);
process.once('SIGTERM', () => void worker.close());
await worker.ended;
await carillon.close();
