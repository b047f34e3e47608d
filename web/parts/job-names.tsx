/** Lists the jobs that a bulk action applies to, so that none is changed unnoticed. */

interface JobNamesProps {
  readonly names: readonly string[];
  /** Selected jobs that the list does not currently show. */
  readonly hidden: readonly string[];
}

export function JobNames({ names, hidden }: JobNamesProps) {
  const seen = names.filter((name) => !hidden.includes(name));
  return (
    <div className="job-names">
      {seen.length > 0 && <p>{seen.join(', ')}</p>}
      {hidden.length > 0 && (
        <p className="hidden-jobs">
          <b>Selected but not shown:</b> {hidden.join(', ')}
        </p>
      )}
    </div>
  );
}
