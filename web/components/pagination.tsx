/** Buttons for the previous and the next page of a job list. */
import type { ReactNode } from 'react';
import { useUrlState } from './url-state.ts';

export const PER_PAGE = 50;

/** The page in the URL, counted from 0. */
export function usePage(): number {
  const [read] = useUrlState();
  return Math.max(0, Number(read('page') || 1) - 1) || 0;
}

export function Pagination(props: { readonly total: number; readonly perPage?: number }): ReactNode {
  const { total, perPage = PER_PAGE } = props;
  const [, write] = useUrlState();
  const page = usePage();
  const turnTo = (next: number): void => write('page', String(next + 1));
  if (total <= perPage) return null;
  return (
    <div className="pages">
      <button type="button" disabled={page === 0} onClick={() => turnTo(page - 1)}>
        Previous
      </button>
      <span className="soft">
        {page * perPage + 1} to {Math.min(total, (page + 1) * perPage)} of {total}
      </span>
      <button type="button" disabled={(page + 1) * perPage >= total} onClick={() => turnTo(page + 1)}>
        Next
      </button>
    </div>
  );
}
