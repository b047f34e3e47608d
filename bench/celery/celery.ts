/** Compares the rates at which the Python workers of Celery and Carillon drain a backlog. See METHODS.md. */
import { join } from 'node:path';
import { findRedis } from '../debian-programs.ts';
import { type Figure, type Target, target } from '../figure.ts';
import type { BenchContext } from '../harness.ts';
import { startRedis } from '../queues/databases.ts';
import { Rounds } from '../rounds.ts';
import { carillonSide, celerySide, drain, type Side } from './drain.ts';
import { celeryEnvironment } from './environment.ts';

const CONCURRENCY = 8;
const CELERY_OPTIONS = `--concurrency ${CONCURRENCY} --without-gossip --without-mingle --without-heartbeat`;
/** The arguments of `python`, by label. */
export const CELERY_WORKERS = Object.fromEntries(
  ['prefork', 'threads', 'gevent'].map((pool) => [
    `Celery, ${pool}`,
    `-m celery --app with_celery worker --pool ${pool} ${CELERY_OPTIONS}`,
  ]),
);
export const CARILLON_WORKERS = {
  'Carillon, processes': `-m carillon worker with_carillon:handlers --processes ${CONCURRENCY}`,
  'Carillon, threads': `with_carillon.py threads ${CONCURRENCY}`,
};
export const BEST_POOL = "Celery's best pool";

export const CELERY_TARGETS: readonly Target[] = Object.keys(CARILLON_WORKERS).map((label) =>
  target('celery', shareLabel(label), 'sharePercent', 'at least', 200),
);

export async function celery({ scale, progress, startNode }: BenchContext): Promise<readonly Figure[]> {
  if (startNode === null) return [];
  progress.step('celery: installing');
  const program = await findRedis();
  if (program === undefined) throw new Error('Redis is neither installed nor available from Debian');
  const python = join(await celeryEnvironment(), 'python');
  const rounds = new Rounds('celery');
  /** Returns the best rate among the workers. */
  const measure = async (side: Side, workers: Readonly<Record<string, string>>): Promise<number> => {
    let best = 0;
    for (const [label, worker] of Object.entries(workers)) {
      progress.step(`celery: ${label}`);
      const measures = await drain(python, side, worker, side.tasksPerSecond * scale.roundSeconds);
      progress.result({ benchmark: 'celery', label, measures });
      rounds.add(label, measures);
      best = Math.max(best, measures.perSecond);
    }
    return best;
  };
  const node = await startNode();
  try {
    for (let round = 0; round < scale.rounds; round += 1) {
      await measure(carillonSide(node), CARILLON_WORKERS);
      const redis = await startRedis(program);
      const perSecond = await measure(celerySide(redis), CELERY_WORKERS).finally(() => redis.close());
      rounds.add(BEST_POOL, { perSecond });
    }
  } finally {
    await node.close();
  }
  const shares = Object.keys(CARILLON_WORKERS).map((label) => rounds.share(shareLabel(label), label, BEST_POOL));
  return [...rounds.medians(), ...shares];
}

function shareLabel(label: string): string {
  return `${label}, relative to ${BEST_POOL}`;
}
