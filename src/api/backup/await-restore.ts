/** Responds to writes with 503 while the cluster awaits a restore. */
import { CodedError, type ErrorReason } from '../../base/errors.ts';
import type { ApiContext, Operation } from '../request.ts';

/** A restore would overwrite these, or keep them in place of the backup's. Membership and access stay manageable. */
const HELD_CLUSTER_WRITES = /^(secret|calendar|receiver|settings)-/;

/** Throws if the operation must wait. Call it with the pending authorization, whose result it returns. */
export async function unlessAwaitingRestore<Authorized>(
  { restoreGate }: ApiContext,
  { name, changes }: Operation,
  authorization: Authorized | Promise<Authorized>,
): Promise<Authorized> {
  const isHeld = changes === 'cluster' ? HELD_CLUSTER_WRITES.test(name) : changes !== undefined && changes !== 'nodes';
  if (!isHeld) return authorization;
  const authorized = await Promise.resolve(authorization).catch(async (error: unknown) => {
    throw (error instanceof CodedError && (await unknownTokenRefusal(restoreGate, error.reason))) || error;
  });
  const refusal = await restoreGate?.refusal();
  if (refusal !== undefined) throw new CodedError('no-leader', refusal);
  return authorized;
}

/** An application's token returns with the backup, and a 401 would make it give up. The text omits the backups' location. */
export async function unknownTokenRefusal(
  gate: ApiContext['restoreGate'],
  reason: ErrorReason | undefined,
): Promise<CodedError | undefined> {
  if (reason !== 'token-unknown' || (await gate?.refusal()) === undefined) return undefined;
  return new CodedError(
    'no-leader',
    'this cluster is empty and does not know your token yet: an admin must run carillon restore with a backup, or carillon restore --start-empty',
  );
}
