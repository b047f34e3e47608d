/** A banner that explains why the server rejects writes from this origin. */
import { useForeign } from '../foreign.ts';

export function ForeignNotice() {
  const reason = useForeign();
  if (reason === undefined) return null;
  return (
    <p className="away" role="alert">
      Changes are disabled: {reason}.
    </p>
  );
}
