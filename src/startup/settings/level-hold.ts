/** The setting that postpones the irreversible step of an upgrade. A mistake in it must stop the server before that step. */
import type { ValidationError } from '../../base/errors.ts';
import { nearestName } from '../../base/text/nearest-name.ts';
import { FORMAT_2_LEVEL, KNOWN_LEVEL } from '../../scheduler/state/model/feature-level.ts';
import { forServers, type SettingDefinition } from './definition.ts';
import { integer } from './parsers.ts';

/** The frozen server always rises to its own level. */
const HELD_LEVEL_MIN = FORMAT_2_LEVEL - 1;
const PREFIX = 'CARILLON_';
const NAME = 'HOLD_FEATURE_LEVEL';
const MISTAKEN_NAMES = ['HOLD_LEVEL', 'FEATURE_LEVEL', 'FEATURE_LEVEL_HOLD'];

export const HOLD_VARIABLE = `${PREFIX}${NAME}`;

export const LEVEL_HOLD = {
  key: 'heldLevel',
  placeholder: 'LEVEL',
  standards: forServers(''),
  allowed: `${HELD_LEVEL_MIN} to ${KNOWN_LEVEL}`,
  help: 'keep the cluster from rising above this feature level, so that an upgrade can be rolled back',
  meaning:
    'keep the cluster from rising above this feature level, so that an upgrade can be [rolled back](../production.md#roll-back). Use the environment variable',
  read: (text: string) => (text === '' ? null : integer(HELD_LEVEL_MIN, KNOWN_LEVEL)(text)),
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
