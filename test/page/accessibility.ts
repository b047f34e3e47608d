/** Checks the page in a tab with axe. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Tab } from './browser.ts';

/** Returns the serious and critical violations, or all if `isStrict`, each with its elements. */
export async function accessibilityViolations(tab: Tab, isStrict = false): Promise<unknown> {
  await tab.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'));
  return tab.evaluate(`axe.run().then(({ violations }) => violations
    .filter(({ impact }) => ${isStrict} || impact === 'serious' || impact === 'critical')
    .map(({ id, nodes }) => id + ': ' + nodes.map(({ html }) => html.slice(0, 200)).join(' ')))`);
}
