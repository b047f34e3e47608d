/** The problems of the cluster itself. */
import type { ProblemDefinition } from './definition.ts';

const KINDS = {
  'server-down': {
    title: 'unreachable servers',
    meaning: 'the leader cannot reach the server',
    remedy: 'Start the server. If its data is lost, replace it.',
    command: 'cluster status',
    section: 'disaster-recovery#recovery-scenarios',
    afterMs: 60_000,
  },
  'no-quorum': {
    title: 'loss of quorum',
    meaning: 'there is no leader, so no job starts',
    remedy: 'Start a majority of the servers, and check their connections to NATS.',
    command: 'health',
    section: 'troubleshooting#no-leader',
    afterMs: 60_000,
  },
  'broken-link': {
    title: 'broken links between servers',
    meaning: 'running servers lack a direct link; all such links are one problem',
    remedy: 'Open the port, or correct the address or certificate.',
    command: 'cluster status',
    section: 'troubleshooting#broken-links',
    afterMs: 60_000,
    feature: 'broken-links',
  },
  'low-disk': {
    title: 'low disk space',
    meaning: 'the server is low on disk space, while the cluster still accepts work',
    remedy: 'Free up space or enlarge the disk.',
    command: 'cluster disk',
    section: 'operations#low-disk-space',
    afterMs: 30_000,
  },
  'storage-low': {
    title: 'work refused for lack of disk space',
    meaning: 'the cluster refuses new jobs and runs with 507',
    remedy: 'Free up space or enlarge the disks.',
    command: 'cluster disk',
    section: 'operations#low-disk-space',
    afterMs: 0,
  },
  'token-expiry': {
    title: 'expiring tokens',
    meaning: 'a token in use expires soon or has expired; revoking it ends the problem',
    remedy: 'Give its clients a new token, then revoke the old one.',
    command: 'token list',
    section: 'monitoring#expiry',
    afterMs: 0,
  },
  expiry: {
    title: 'expiring certificates, credentials or calendars',
    meaning: "a join token, a calendar, or a server's certificate or credentials expire soon",
    remedy: 'Renew or replace whatever is expiring.',
    command: 'doctor',
    section: 'monitoring#expiry',
    afterMs: 0,
  },
  'stalled-clock': {
    title: 'stalled cluster time',
    meaning: 'cluster time is ahead of the clocks, so nothing becomes due',
    remedy: "Correct the servers' clocks. If they are right, reset cluster time.",
    command: 'doctor',
    section: 'disaster-recovery#a-clock-was-ahead',
    afterMs: 30_000,
  },
  'foreign-backups': {
    title: 'backups of another cluster',
    meaning: 'another cluster of the same name writes to `backup-dir`, or this one started empty next to its backups',
    remedy: 'Give each cluster its own backup-dir, or restore the backup if this cluster has lost its data.',
    command: 'doctor',
    section: 'reference/nodes#backup-ownership',
    afterMs: 0,
    feature: 'backup-problems',
  },
  'archive-lag': {
    title: 'lagging continuous backup',
    meaning: 'continuous backup is more than a minute behind, or cannot remove old files',
    remedy: 'Fix the cause. The leader keeps trying.',
    command: 'doctor',
    section: 'backup#continuous-backup',
    afterMs: 0,
    feature: 'backup-problems',
  },
  'failed-backup': {
    title: 'failed backups',
    meaning: 'the latest scheduled backup has failed',
    remedy: 'Fix the cause. The leader keeps trying.',
    command: 'doctor',
    section: 'backup#scheduled-backups',
    afterMs: 0,
  },
  damage: {
    title: 'damaged data',
    meaning: "the server's stored data is damaged; also reported if it has already healed",
    remedy: "Check the server's disk. If the data has not healed, replace the server or restore a backup.",
    command: 'doctor',
    section: 'disaster-recovery#damaged-data',
    afterMs: 0,
  },
} satisfies Record<string, ProblemDefinition>;

export type ProblemKind = keyof typeof KINDS;

export const PROBLEM_KINDS: Readonly<Record<ProblemKind, ProblemDefinition>> = KINDS;
