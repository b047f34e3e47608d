/** The feature level's part of the `versions` check. A hold is deliberate, so it only causes warnings. */
import { levelIssues } from '../cluster/level-issues.ts';
import type { Facts } from './facts.ts';
import { about, failed, namesOf, type Result, warning } from './findings.ts';

export function levelProblems({ cluster: { feature_level: level }, knownLevel, serverLevels }: Facts): Result[] {
  const late = about(
    serverLevels.filter(({ heldLevel = Infinity }) => heldLevel < level),
    (names) =>
      warning(
        `hold-feature-level on ${names} is below the cluster's feature level, which is already ${level}`,
        'A hold cannot lower the level, so it allows no rollback to that version. Remove or correct it.',
      ),
  );
  if (level >= knownLevel) return late;
  const behind = `the cluster is at feature level ${level}, and this version supports ${knownLevel}`;
  const holders = serverLevels.filter(({ heldLevel = Infinity }) => heldLevel <= level);
  if (holders.length === 0)
    return [failed([behind, ...levelIssues(serverLevels, level + 1)].join('; '), 'Run this version on every server.')];
  return [
    warning(
      `${behind}; hold-feature-level is set on ${namesOf(holders)}`,
      'Once you no longer need to roll back, restart the servers without it. Until then, newer features and fixes are off.',
    ),
    ...about(
      serverLevels.filter((server) => server.offeredLevel !== null && !holders.includes(server)),
      (names) =>
        warning(
          `the feature level is not held on ${names}`,
          'Hold it on every server, or replacing one may end the hold.',
        ),
    ),
    ...late,
  ];
}
