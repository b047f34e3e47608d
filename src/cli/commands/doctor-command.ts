/** `carillon doctor`: asks a server whether the cluster would survive the loss of a machine, and prints the findings. */
import type { Command } from 'commander';
import { checkList } from '../../api/doctor/definitions.ts';
import { CHECK_NAMES, type Diagnosis, type Finding } from '../../api/doctor/schemas.ts';
import { CodedError } from '../../base/errors.ts';
import { answerOf, type ClientFlags, clientGroup, collect, type Session, sessionAction } from './common/session.ts';

const EXIT_CODES: Readonly<Record<Diagnosis['status'], number>> = { ok: 0, failed: 1, unknown: 2 };
const TIMEOUT_MS = 60_000;

interface DoctorFlags extends ClientFlags {
  readonly skip?: readonly string[];
}

export function doctorCommand(): Command {
  const doctor = clientGroup('doctor', 'check that the cluster would survive the loss of any one machine')
    .option('--skip <checks>', 'checks to skip, separated by commas; survival or go-live skips a whole group', collect)
    .addHelpText(
      'after',
      `\nChecks: ${CHECK_NAMES.join(', ')}.\n` +
        'Exit status: 0 all checks passed, 1 a check failed, 2 none failed but some are unknown, 125 no response.',
    );
  return sessionAction<DoctorFlags>(doctor, async (session, flags) => {
    const diagnosis = await fetchDiagnosis(session, flags.skip?.join());
    session.print(session.isJson ? `${JSON.stringify(diagnosis)}\n` : diagnosisText(diagnosis));
    return EXIT_CODES[diagnosis.status];
  });
}

function checkSkip(text: string | undefined): void {
  if (text !== undefined && checkList.read(text) === undefined)
    throw new CodedError('invalid', `--skip ${text}: allowed: ${checkList.allowed}`);
}

async function fetchDiagnosis({ ask }: Session, names: string | undefined): Promise<Diagnosis> {
  checkSkip(names);
  const query = names === undefined ? {} : { skip: names };
  return answerOf(await ask({ operation: 'doctor', query, timeoutMs: TIMEOUT_MS }));
}

type Severity = Finding['status'] | 'warning';

const SUMMARY = [
  ['failed', 'Failed'],
  ['unknown', 'Unknown'],
  ['warning', 'Warnings'],
] as const;
const LABELS: Readonly<Record<Severity, string>> = {
  ok: 'ok',
  warning: 'WARNING',
  failed: 'FAILED',
  unknown: 'UNKNOWN',
  skipped: 'skipped',
};

export function diagnosisText({ survives, findings }: Diagnosis): string {
  const checksWith = (severity: Severity, among = findings): readonly string[] => [
    ...new Set(among.filter((finding) => severityOf(finding) === severity).map(({ check }) => check)),
  ];
  const survival = findings.filter(({ group }) => group === 'survival');
  const skipped = checksWith('skipped', survival);
  const caveat =
    survives === 'yes' && skipped.length > 0 ? `, apart from the skipped checks (${skipped.join(', ')})` : '';
  const summary = SUMMARY.flatMap(([severity, title]) =>
    checksWith(severity).length === 0 ? [] : [`${title}: ${checksWith(severity).join(', ')}.`],
  );
  const advised = new Set<string>();
  const nothingWrong = checksWith('ok').length === 0 ? 'Nothing was checked.' : 'No problems found.';
  return [
    `Would this cluster survive the loss of any one machine? ${survives[0]?.toUpperCase()}${survives.slice(1)}${caveat}.`,
    ...linesOf(survival, advised),
    '',
    'Go-live checklist',
    ...linesOf(
      findings.filter(({ group }) => group !== 'survival'),
      advised,
    ),
    '',
    `${summary.join(' ') || nothingWrong}\n`,
  ].join('\n');
}

/** Advice is printed once, below the first consecutive findings that share it. `advised` has what was printed. */
function linesOf(findings: readonly Finding[], advised: Set<string>): readonly string[] {
  return findings.flatMap(({ status, check, detail, advice }, at) => {
    const head = `  ${LABELS[severityOf({ status, advice })].padEnd(8)} ${check.padEnd(14)} `;
    const isAdvised = advice !== null && advice !== findings[at + 1]?.advice && !advised.has(advice);
    if (isAdvised) advised.add(advice);
    return [`${head}${detail}`, ...(isAdvised ? [`${' '.repeat(head.length)}-> ${advice}`] : [])];
  });
}

function severityOf({ status, advice }: Pick<Finding, 'status' | 'advice'>): Severity {
  return status === 'ok' && advice !== null ? 'warning' : status;
}
