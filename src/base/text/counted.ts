/** Like `pluralize`, with thousands separators: `12,000 runs`. It uses a locale, so `apply` must not import it. */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${count.toLocaleString('en')} ${count === 1 ? one : many}`;
}
