/** Selects the server warnings that a command prints. */
import { type ClientCall, type ClientReply, warningsOf } from '../../../client/client.ts';
import { sectionPath, warningSection } from '../../../jobs/manual-sections.ts';
import { joinWarnings, type WarningFields } from '../../../jobs/warning.ts';

/** A warning that every page or step repeats is printed once. With `uiRoot`, so is each link to the manual. */
export function warningPrinter(
  warn: (text: string) => void,
  uiRoot?: string,
): (call: ClientCall, reply: ClientReply, subject?: string) => void {
  let previous = '';
  const printed = new Set<string>();
  const isNew = ({ reason, message }: WarningFields): boolean =>
    (reason !== 'rerun' && reason !== 'not-as-scheduled') || printed.size < printed.add(message).size;
  const linked = new Set<string>();
  const linkTo = (section: string | undefined): string =>
    uiRoot && section && linked.size < linked.add(section).size ? `\n  see ${uiRoot}${sectionPath(section)}` : '';
  return ({ name, id }, reply, subject) => {
    const warnings = joinWarnings(warningsOf(reply).filter(isNew));
    if (warnings === '') return;
    const text = `${subject === undefined ? '' : `${subject}: `}${warnings}`;
    const current = JSON.stringify([name, id, text]);
    if (current !== previous) warn(text + linkTo(warningSection(warnings)));
    previous = current;
  };
}
