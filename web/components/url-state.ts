/** Keeps view state in the URL's query string, so that links can be shared. */
import { useSearchParams } from 'wouter';

/** Returns a getter and a setter for query parameters. The empty string stands for an absent parameter. */
export function useUrlState(): readonly [(field: string) => string, (field: string, value: string) => void] {
  const [params, setParams] = useSearchParams();
  const write = (field: string, value: string) => {
    setParams(
      (before) => {
        const next = new URLSearchParams(before);
        // Changing a filter resets pagination.
        if (field !== 'page' && field !== 'span') next.delete('page');
        if (value === '') next.delete(field);
        else next.set(field, value);
        return next;
      },
      { replace: true },
    );
  };
  return [(field) => params.get(field) ?? '', write];
}
