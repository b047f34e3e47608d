/** The setting that postpones the irreversible step of an upgrade. A mistake in it must stop the server before that step. */
import type { ValidationError } from '../../base/errors.ts';
import { oldClusterRemedy } from '../../base/offered-level.ts';
import { nearestName } from '../../base/text/nearest-name.ts';
import { KNOWN_LEVEL, OLDEST_LEVEL } from '../../scheduler/state/model/feature-level.ts';
import { forServers, type SettingDefinition } from './definition.ts';
import { integer } from './parsers.ts';

const PREFIX = 'CARILLON_';
const NAME = 'HOLD_FEATURE_LEVEL';
const MISTAKEN_NAMES = ['HOLD_LEVEL', 'FEATURE_LEVEL', 'FEATURE_LEVEL_HOLD'];

export const HOLD_VARIABLE = `${PREFIX}${NAME}`;

export const LEVEL_HOLD = {
  key: 'heldLevel',
  placeholder: 'LEVEL',
  standards: forServers(''),
  allowed: `${OLDEST_LEVEL} or ${KNOWN_LEVEL}`,
  help: 'keep the cluster from rising above this feature level, so that an upgrade can be rolled back',
  meaning:
    'keep the cluster from rising above this feature level, so that an upgrade can be [rolled back](../production.md#roll-back). Use the environment variable',
  read: (text: string) => (text === '' ? null : integer(OLDEST_LEVEL, KNOWN_LEVEL)(text)),
  why: (text: string) =>
    integer(1, OLDEST_LEVEL - 1)(text) === undefined
      ? undefined
      : `is below the oldest level that this version supports. If the cluster is still at level ${text.trim()}, ${oldClusterRemedy(OLDEST_LEVEL)}`,
  none: null,
} as const satisfies SettingDefinition;

/** Other unknown environment variables are ignored. */
export function misspelledHolds(environment: Readonly<Record<string, string | undefined>>): ValidationError[] {
  return Object.entries(environment).flatMap(([field, value]) => {
    if (!field.startsWith(PREFIX) || field === HOLD_VARIABLE || !value) return [];
    const name = field.slice(PREFIX.length);
    if (!MISTAKEN_NAMES.includes(name) && nearestName(name.toLowerCase(), [NAME.toLowerCase()]) === undefined)
      return [];
    return [{ field, value: undefined, allowed: HOLD_VARIABLE, message: 'is not a setting' }];
  });
}
