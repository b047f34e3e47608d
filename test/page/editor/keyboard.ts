/** Operates a page with key presses alone. */
import assert from 'node:assert/strict';
import type { Tab } from '../browser.ts';

const TABS_MAX = 80;

/** Tabs to the last control with this name. Each input is text, or a key such as `{Enter}`. */
export async function operate(tab: Tab, name: string, ...inputs: readonly string[]): Promise<void> {
  await tabTo(tab, name);
  for (const input of inputs) {
    const key = /^\{(\w+)\}$/.exec(input)?.[1];
    // Short inputs go to selects and time fields, which need an event for each key.
    if (key !== undefined) await tab.keyboard.press(key);
    else await (input.length > 12 ? tab.keyboard.insertText(input) : tab.keyboard.type(input));
  }
}

async function tabTo(tab: Tab, name: string): Promise<void> {
  for (let presses = 0; presses < TABS_MAX; presses += 1) {
    const key = await tab.evaluate(`(() => {
      const target = [...document.querySelectorAll('main :is(input, textarea, select, button)')].findLast(
        (one) => (one.ariaLabel ?? (one.labels[0] ?? one).textContent) === ${JSON.stringify(name)});
      if (target === document.activeElement) return null;
      return target.compareDocumentPosition(document.activeElement) & Node.DOCUMENT_POSITION_FOLLOWING ? 'Shift+Tab' : 'Tab';
    })()`);
    if (key === null) return;
    await tab.keyboard.press(String(key));
  }
  assert.fail(`the Tab key does not reach ${name}`);
}
