/** The search dialog. It loads the index when it first opens. */
import { create, find } from './elements.ts';
import { type Hit, loadIndex, type Search } from './search.ts';

const dialog = find<HTMLDialogElement>('dialog');
const input = find<HTMLInputElement>('dialog input');
const list = find('dialog ol');
const status = find('dialog [role=status]');
const { root = '', index = '' } = dialog.dataset;
let loading: Promise<Search> | undefined;

export function startSearch(): void {
  find('.open-search').addEventListener('click', open);
  document.addEventListener('keydown', (event) => {
    if (dialog.open) navigate(event);
    else if (event.key === '/' || (event.key === 'k' && (event.ctrlKey || event.metaKey))) open(event);
  });
  input.addEventListener('input', showHits);
  // A click on the backdrop has the dialog as its target.
  dialog.addEventListener('click', ({ target }) => {
    if (target === dialog || (target instanceof Element && target.closest('a, button'))) dialog.close();
  });
}

function open(event: Event): void {
  event.preventDefault();
  dialog.showModal();
  input.select();
  void showHits();
}

function navigate(event: KeyboardEvent): void {
  if (event.isComposing) return;
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step !== undefined) {
    event.preventDefault();
    const stops = [input, ...list.querySelectorAll('a')];
    stops.at((stops.findIndex((stop) => stop.matches(':focus')) + step) % stops.length)?.focus();
  } else if (event.key === 'Enter' && event.target === input) {
    event.preventDefault();
    void showHits().then(() => list.querySelector('a')?.click());
  } else if (/^(\S|Backspace)$/.test(event.key)) input.focus();
}

async function showHits(): Promise<void> {
  try {
    loading ??= fetchIndex();
    const hits = (await loading)(input.value);
    list.replaceChildren(...hits.map(renderHit));
    list.scrollTop = 0;
    const count = hits.length === 1 ? '1 result' : `${hits.length || 'No'} results`;
    status.textContent = input.value.trim() === '' ? 'Type a question, or the name of a field or command.' : count;
  } catch {
    loading = undefined;
    status.textContent = 'Could not load the search index. Check your connection, or reload the page.';
  }
}

async function fetchIndex(): Promise<Search> {
  status.textContent = 'Loading …';
  const response = await fetch(root + index);
  if (!response.ok) throw new Error(`status ${response.status}`);
  return loadIndex(await response.text());
}

function renderHit({ id, page, title, excerpt }: Hit): HTMLElement {
  const passage = create('span', ...excerpt.map(({ text, isMatch }) => (isMatch ? create('mark', text) : text)));
  const link = create('a', create('b', title), ' ', create('small', page === title ? '' : page), ' ', passage);
  link.href = root + id;
  return create('li', link);
}
