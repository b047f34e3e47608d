/** The findings about damaged data directories, which belong to the check `disks`. */
import { type DamageReport, damageText, isDamageReport, RESTORE_REMEDY } from '../../store/damage.ts';
import { type Facts, serverReports } from './facts.ts';
import { failed, type Result, warning } from './findings.ts';

const CHECK_DISK = 'Check the disk and memory of that server.';
const REPAIR = `It repairs itself from its log or from another server. If it logs that no server has an intact copy, ${RESTORE_REMEDY}.`;

export function damageFindings(facts: Facts): readonly Result[] {
  return serverReports(facts).flatMap(({ name, damage }) =>
    [damage]
      .flat()
      .filter(isDamageReport)
      .map((report) => damageFinding(name, report)),
  );
}

export function damageFinding(name: string, report: DamageReport): Result {
  const detail = `on ${name}, ${damageText(report)}`;
  return report.isHealed ? warning(detail, CHECK_DISK) : unhealed(detail);
}

export function unhealed(detail: string): Result {
  return failed(detail, `${CHECK_DISK} ${REPAIR}`);
}
