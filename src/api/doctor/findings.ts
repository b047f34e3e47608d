/** The results of single checks, and how they add up to a diagnosis. */
import { CHECK_NAMES, CHECKS, type CheckName, type Diagnosis, type Finding } from './schemas.ts';

export type Result = Pick<Finding, 'status' | 'detail' | 'advice'>;

export function ok(detail: string): Result {
  return { status: 'ok', detail, advice: null };
}

/** Passes with advice, so that a new check does not change the exit status for a cluster that passed before an upgrade. */
export function warning(detail: string, advice: string): Result {
  return { status: 'ok', detail, advice };
}

export function failed(detail: string, advice: string): Result {
  return { status: 'failed', detail, advice };
}

export function unknown(detail: string, advice: string): Result {
  return { status: 'unknown', detail, advice };
}

/** Returns the problems or, if there are none, one `ok` result. */
export function unlessAny(problems: readonly Result[], detail: string): readonly Result[] {
  return problems.length > 0 ? problems : [ok(detail)];
}

const NAMES_MAX = 10;

type Named = readonly { readonly name: string }[];

export function namesOf(items: Named): string {
  const names = items.slice(0, NAMES_MAX).map(({ name }) => name);
  return `${names.join(', ')}${items.length > NAMES_MAX ? ` and ${items.length - NAMES_MAX} more` : ''}`;
}

/** Returns one result about all the items, or none if there are no items. */
export function about(items: Named, result: (names: string) => Result): Result[] {
  return items.length === 0 ? [] : [result(namesOf(items))];
}

const SKIPPED: Result = { status: 'skipped', detail: 'skipped on request', advice: null };

export function diagnosisOf(run: (check: CheckName) => readonly Result[], skip: readonly CheckName[]): Diagnosis {
  const findings = CHECK_NAMES.flatMap((check) =>
    (skip.includes(check) ? [SKIPPED] : run(check)).map((result) => ({ check, group: CHECKS[check], ...result })),
  );
  const survival = worstOf(findings.filter(({ group }) => group === 'survival'));
  const survives = ({ ok: 'yes', failed: 'no', unknown: 'unknown' } as const)[survival];
  return { status: worstOf(findings), survives, findings };
}

/** If everything was skipped, nothing is known. */
function worstOf(findings: readonly Finding[]): Diagnosis['status'] {
  return (
    (['failed', 'unknown', 'ok'] as const).find((worst) => findings.some(({ status }) => status === worst)) ?? 'unknown'
  );
}
