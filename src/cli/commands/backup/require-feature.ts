import { CodedError } from '../../../base/errors.ts';
import { type Feature, levelOf } from '../../../base/features.ts';
import { answerOf } from '../common/session.ts';
import type { Ask } from '../common/typed-calls.ts';

/** Checks before anything is sent, because a server without the feature would ignore its field. */
export async function requireFeature(ask: Ask, feature: Feature, problem: string): Promise<void> {
  const { feature_level: level, level_issues: issues } = answerOf(await ask({ operation: 'cluster' }));
  if (level >= levelOf(feature)) return;
  const why = issues?.join('; ') ?? 'upgrade all of them first';
  throw new CodedError('conflict', `${problem}: ${why}`, {
    reason: 'upgrade-pending',
  });
}
