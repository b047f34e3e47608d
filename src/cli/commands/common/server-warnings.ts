/** Selects the server warnings that a command prints. */
import { type ClientCall, type ClientReply, warningOf } from '../../../client/client.ts';
import { sectionPath, warningSection } from '../../../jobs/manual-sections.ts';
import { RERUN_WARNING } from '../../../jobs/runs/backfill.ts';
import { surprisesIn } from '../../../jobs/runs/repair-surprises.ts';

/** A warning that every page or step repeats is printed once. With `uiRoot`, so is each link to the manual. */
export function warningPrinter(
  warn: (text: string) => void,
  uiRoot?: string,
): (call: ClientCall, reply: ClientReply, subject?: string) => void {
  let previous = '';
  const printed = new Set<string>();
  const isGeneral = (part: string): boolean => part === RERUN_WARNING || surprisesIn(part).length > 0;
  const isNew = (part: string): boolean => !isGeneral(part) || printed.size < printed.add(part).size;
  const linked = new Set<string>();
  const linkTo = (section: string | undefined): string =>
    uiRoot && section && linked.size < linked.add(section).size ? `\n  see ${uiRoot}${sectionPath(section)}` : '';
  return ({ name, id }, reply, subject) => {
    const parts = warningOf(reply)?.split('; ').filter(isNew);
    if (!parts?.length) return;
    const text = `${subject === undefined ? '' : `${subject}: `}${parts.join('; ')}`;
    const current = JSON.stringify([name, id, text]);
    if (current !== previous) warn(text + linkTo(warningSection(parts.join('; '))));
    previous = current;
  };
}
