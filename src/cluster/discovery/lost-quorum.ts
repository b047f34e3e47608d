/** Advice for servers with empty data directories, when `cluster replace` lacks the quorum that it needs. */

export const RECOVER_ADVICE =
  'Too few servers have their data for a quorum: if it is lost, see carillon cluster recover --help';

export function isQuorumLost(voters: number, missingVoters: number): boolean {
  return 2 * missingVoters >= voters;
}

/** Follows the advice to replace a server. Unreachable servers may still have their data, so recovery comes last. */
export function quorumCaveat(voters: number, missingVoters: number): string {
  return isQuorumLost(voters, missingVoters)
    ? '. That command needs a quorum, so first start or reconnect the unreachable servers. If their data is lost too, see carillon cluster recover --help'
    : '';
}
