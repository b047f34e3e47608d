/** Three `--join` servers in different zones or regions: latency and failover time by network round trip. */
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { findNatsServer } from '../../test/helpers/nats-server.ts';
import { ChildGroup } from '../child-group.ts';
import { type Figure, failureFigure } from '../figure.ts';
import { type BenchContext, isSelected } from '../harness.ts';
import type { DistanceSettings } from './host.ts';

export const DISTANCE_LOADS: readonly string[] = ['2ms', '20ms', '70ms', '150ms'];

const HOST = fileURLToPath(new URL('./host.js', import.meta.url));
const SECONDS = 20;
const RATE = 100;

export async function distance({ scale, progress }: BenchContext): Promise<Figure[]> {
  const benchmark = 'distance';
  const figures: Figure[] = [];
  for (const load of DISTANCE_LOADS.filter((name) => isSelected(scale.loads, name))) {
    progress.step(`distance: ${load}`);
    const report = (measured: Omit<Figure, 'benchmark'>): void => {
      const figure = { ...measured, benchmark, label: `${load}: ${measured.label}` };
      figures.push(figure);
      progress.result(figure);
    };
    const settings: DistanceSettings = {
      roundTripMs: Number.parseInt(load, 10),
      seconds: scale.loadSeconds ?? SECONDS,
      rate: scale.loadRate ?? RATE,
      keptResults: scale.keptResults,
      natsServer: await findNatsServer(),
    };
    const group = await ChildGroup.open();
    const command = ['unshare', '--net', '--mount', process.execPath, HOST, JSON.stringify(settings)];
    const env = { ...process.env, TMPDIR: group.directory };
    const host = group.start('host', command, { env, stdio: ['ignore', 'ignore', 'pipe', 'ipc'] });
    host.process.on('message', report);
    const [code] = await once(host.process, 'close');
    if (code !== 0) report(failureFigure(benchmark, 'aborted', host.stderrTail()));
    await group.close();
  }
  return figures;
}
