/**
 * Ignores the second click of a double click if its target has changed. Otherwise a double click on "Run now" would
 * press "Stop" on the page that the first click opened.
 */
let first: { readonly target: Element; readonly text: string } | undefined;

export function ignoreSecondClicks(): void {
  document.addEventListener('click', filterClick, { capture: true });
}

function filterClick(event: MouseEvent): void {
  const target = event.target instanceof Element ? event.target.closest('button, a') : null;
  // `detail` is 0 for keyboard activation and 1 for a first click.
  if (event.detail < 2) {
    first = target === null ? undefined : { target, text: target.textContent };
    return;
  }
  if (target === null || (target === first?.target && target.textContent === first.text)) return;
  event.preventDefault();
  event.stopPropagation();
}
