/** Advice for servers with empty data directories, when `cluster replace` lacks the quorum that it needs. */

export const RECOVER_ADVICE =
  'Too few servers have their data for a quorum: if it is lost, see carillon cluster recover --help';

export function isQuorumLost(voters: number, emptyVoters: number): boolean {
  return 2 * emptyVoters >= voters;
}
