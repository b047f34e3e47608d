/** Fills in and reads the job editor. */
import type { Locator, Tab } from '../browser.ts';

/** Searches for an option, and returns the focused control. */
export async function addOption(tab: Tab, search: string): Promise<Locator> {
  await tab.getByLabel('Add an option').fill(search);
  await tab.keyboard.press('Enter');
  return tab.locator('.field :focus');
}

/** Adds the option first, if it is not shown. */
export async function fillField(tab: Tab, label: string, text: string): Promise<void> {
  await tab.getByLabel('Add an option').waitFor();
  const field = tab.getByLabel(label, { exact: true });
  if (!(await field.isVisible())) await addOption(tab, label);
  await field.fill(text);
}

export async function fillRows(tab: Tab, label: string, rows: readonly (readonly [string, string])[]): Promise<void> {
  await addOption(tab, label);
  for (const [at, [name, value]] of rows.entries()) {
    await tab.getByLabel(`${label}: name ${at + 1}`).fill(name);
    await tab.getByLabel(`${label}: value ${at + 1}`).fill(value);
  }
}

export function click(tab: Tab, name: string): Promise<void> {
  return tab.getByRole('button', { name, exact: true }).click();
}

export async function openText(tab: Tab, view: 'JSON' | 'YAML'): Promise<Locator> {
  await click(tab, view);
  return tab.getByLabel(`The job as ${view}`);
}

export async function documentOf(tab: Tab): Promise<Readonly<Record<string, unknown>>> {
  return JSON.parse(await (await openText(tab, 'JSON')).inputValue());
}

/** Waits until the server has checked the current draft. */
export async function summaryOf(tab: Tab): Promise<string> {
  return (await tab.locator('.review[aria-busy="false"]').textContent()) ?? '';
}

export function untilSaved(tab: Tab): Promise<void> {
  return tab.getByRole('link', { name: 'Edit', exact: true }).waitFor();
}
