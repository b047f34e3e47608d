/** The checks of `carillon doctor`, and the schema of its response. This file must not import Node code. */
import { listOf, object, orNull, type Shape, text, type ValueOf, word } from '../../base/json/shape.ts';

/** `survival`: would the cluster survive the loss of any one machine? `go-live`: the rest of the go-live checklist. */
export const GROUPS = ['survival', 'go-live'] as const;

/** Each check with its group, in the order of the output. */
export const CHECKS = {
  quorum: 'survival',
  machines: 'survival',
  links: 'survival',
  agents: 'survival',
  nats: 'survival',
  jobs: 'survival',
  clocks: 'go-live',
  disks: 'go-live',
  backups: 'go-live',
  notifications: 'go-live',
  versions: 'go-live',
  tokens: 'go-live',
  encryption: 'go-live',
  isolation: 'go-live',
  timeouts: 'go-live',
  space: 'go-live',
  expiry: 'go-live',
  schedules: 'go-live',
  problems: 'go-live',
} as const satisfies Record<string, (typeof GROUPS)[number]>;

export type CheckName = keyof typeof CHECKS;
export const CHECK_NAMES = Object.keys(CHECKS) as readonly CheckName[];

/** The client's declarations omit `problems`, since a program with an exhaustive switch would no longer compile. */
type DeclaredCheck = Exclude<CheckName, 'problems'>;

const FINDING = object(
  {
    check: word(CHECK_NAMES, 'the check; it can have several findings') as Shape<DeclaredCheck>,
    group: word(GROUPS, '`survival` if the check concerns the loss of a machine'),
    status: word(['ok', 'failed', 'unknown', 'skipped'], '`unknown` if it could not be checked'),
    detail: text('what was found'),
    advice: orNull(text('what to do; null if nothing. A finding with the status `ok` and advice is a warning')),
  },
  'Finding',
);
export type Finding = Omit<ValueOf<typeof FINDING>, 'check'> & { readonly check: CheckName };

export const DIAGNOSIS = object(
  {
    status: word(['ok', 'failed', 'unknown'], 'the worst status among the findings'),
    survives: word(
      ['yes', 'no', 'unknown'],
      'whether the cluster would survive the loss of any one machine, by the `survival` checks that were not skipped',
    ),
    findings: listOf(FINDING),
  },
  'Diagnosis',
);
export type Diagnosis = Omit<ValueOf<typeof DIAGNOSIS>, 'findings'> & { readonly findings: readonly Finding[] };
