/** Dashboards and alerts select series by name and labels, so the current build must export all those of the release. */
import assert from 'node:assert/strict';
import { converge } from './sequence.ts';
import type { Pair, Server } from './server.ts';

/** Labels whose values identify the build. */
const BUILD_LABELS = /\b(version)="[^"]*"/g;
/** Whether these series exist depends on races and on measured rates. */
const TIMING_DEPENDENT = /^carillon_(dead_letters_total|queue_drain_seconds)\{/;

export async function compareMetrics([released, current]: Pair<Server>): Promise<void> {
  await converge('the set of metric series', async () => {
    const [expected, actual] = [seriesOf(await released.metrics()), seriesOf(await current.metrics())];
    assert.ok(expected.has('carillon_build_info{version}'), [...expected].join('\n'));
    return [true, [...expected].filter((series) => !actual.has(series)).map((series) => `${series} is missing`)];
  });
}

/** Omits the runtime's own metrics, whose labels depend on its garbage collections and open handles. */
function seriesOf(text: string): ReadonlySet<string> {
  const samples = text.split('\n').filter((line) => /^(carillon|dkron)_/.test(line) && !TIMING_DEPENDENT.test(line));
  return new Set(samples.map((line) => line.slice(0, line.lastIndexOf(' ')).replace(BUILD_LABELS, '$1')));
}
