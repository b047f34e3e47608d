/** Entry point of the manual's pages, which can also be read and navigated without JavaScript. */
import '@fontsource-variable/inter/wght.css';
import '@fontsource-variable/jetbrains-mono/wght.css';
import '../styles/theme.css';
import './frame.css';
import './content.css';
import { create, find } from './elements.ts';
import { addLanguageTabs } from './language-tabs.ts';
import { startSearch } from './search-dialog.ts';

const COPIED_MS = 2000;

followMovedPage();
startSearch();
revealCurrentPage();
linkToWebUi();
addLanguageTabs();
// Browsers offer the clipboard only over HTTPS and on localhost.
if (isSecureContext) document.querySelectorAll('.code').forEach(addCopyButton);

function followMovedPage(): void {
  const link = document.querySelector<HTMLAnchorElement>('a.moved');
  if (link !== null) location.replace(new URL(link.hash || location.hash, link.href));
}

/** A copy of the manual on a static host has no web UI to link to. */
function linkToWebUi(): void {
  const home = find<HTMLAnchorElement>('.brand').href;
  if (!home.endsWith('/ui/manual/index.html')) return;
  const link = Object.assign(create('a', 'Open the web UI'), { className: 'web-ui', href: new URL('..', home).href });
  find('.open-search').after(link);
  // On a phone, the header has no room for it.
  find('.menu').prepend(link.cloneNode(true));
}

/** `scrollIntoView` would also move the starting point of the Tab key. */
function revealCurrentPage(): void {
  const menu = find('.menu');
  menu.scrollTop = (menu.querySelector<HTMLElement>('[aria-current]')?.offsetTop ?? 0) - menu.clientHeight / 2;
}

function addCopyButton(block: Element): void {
  const text = block.textContent.trimEnd();
  // From a terminal session, copy only the commands, with their continuation lines.
  const code = (text.startsWith('$ ') && text.match(/(?<=^\$ )(?:.*\\\n)*.*/gm)?.join('\n')) || text;
  const button = block.appendChild(create('button', 'Copy'));
  button.addEventListener('click', async () => {
    button.textContent = await navigator.clipboard.writeText(code).then(
      () => 'Copied',
      () => 'Not copied',
    );
    setTimeout(() => button.replaceChildren('Copy'), COPIED_MS);
  });
}
