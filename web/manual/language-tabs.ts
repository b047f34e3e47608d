/** Shows adjacent TypeScript, Python and Go code blocks as tabs. The reader's choice applies to the whole page. */
import { create } from './elements.ts';

const LANGUAGES: readonly string[] = ['TypeScript', 'Python', 'Go'];
const FIRST_BLOCK = '[data-language=ts]:has(+ [data-language=python] + [data-language=go])';

export function addLanguageTabs(): void {
  for (const block of document.querySelectorAll(FIRST_BLOCK)) {
    const tabs = Object.assign(create('div'), { className: 'tabs', role: 'group', ariaLabel: 'Language' });
    for (const language of LANGUAGES)
      tabs.appendChild(create('button', language)).addEventListener('click', () => select(language));
    block.before(tabs);
  }
  select('TypeScript');
}

function select(language: string): void {
  for (const tabs of document.querySelectorAll('.tabs')) {
    let block = tabs.nextElementSibling;
    for (const tab of tabs.children) {
      tab.ariaPressed = String(tab.textContent === language);
      block?.toggleAttribute('hidden', tab.textContent !== language);
      block = block?.nextElementSibling ?? null;
    }
  }
}
