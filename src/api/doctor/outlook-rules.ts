/** The rules about trouble ahead. They only warn, so the exit status of a working cluster does not depend on the date. */
import { remainingText } from '../../base/text/disk-text.ts';
import { EXPIRY_KINDS, expiryText, readDueExpiries } from '../expiry/expiry.ts';
import { type Facts, reportingNodes } from './facts.ts';
import { about, namesOf, type Result, unlessAny, warning } from './findings.ts';

export const SPACE_ADVICE = 'Free up space or enlarge the disk. carillon cluster disk shows which jobs use the most.';

export function checkSpace(facts: Facts): readonly Result[] {
  const filling = facts.nodes.flatMap(({ name, reply }) => {
    const seconds = reply?.report.diskRemainingSeconds;
    return typeof seconds === 'number' ? [{ name: `${name} (${seconds === 0 ? 'now' : remainingText(seconds)})` }] : [];
  });
  const problems = about(filling, (names) => warning(`disk space runs low on ${names}`, SPACE_ADVICE));
  return unlessAny(problems, `no disk is low on space or steadily filling up${exceptUnchecked(facts)}`);
}

export function checkExpiry(facts: Facts): readonly Result[] {
  const due = facts.nodes
    .flatMap(({ reply }) => readDueExpiries(reply?.report.expiring))
    .sort((left, right) => left.expiresMs - right.expiresMs);
  const problems = Object.entries(EXPIRY_KINDS).flatMap(([kind, { advice }]) => {
    // Several servers report the same token or calendar.
    const texts = new Set(due.filter((expiry) => expiry.kind === kind).map(expiryText));
    return about(
      [...texts].map((name) => ({ name })),
      (detail) => warning(detail, advice),
    );
  });
  return unlessAny(problems, `no token, certificate or calendar in use expires soon${exceptUnchecked(facts)}`);
}

/** Other checks already fail or are unknown if a node is down. */
function exceptUnchecked(facts: Facts): string {
  const unchecked = reportingNodes(facts).filter(({ reply }) => reply?.report.expiring === undefined);
  return unchecked.length === 0 ? '' : `; not checked on ${namesOf(unchecked)}`;
}
