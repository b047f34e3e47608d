/**
 * Commands in the idioms of public crontabs. The expected results are model-labelled: a run succeeds with work and with
 * nothing to do, and fails if its producer fails. `stand-ins.ts` provides the programs and files.
 */
export type CronLine = readonly [command: string, producer: string, expected?: Expected];

interface Expected {
  /** The line is a health check, so no output is a failure. */
  readonly failsIfIdle?: true;
  /** The line handles the producer's failure. */
  readonly recovers?: true;
  /** A call that must not follow the producer's failure. */
  readonly skips?: string;
  /** A call that must follow the producer's failure. */
  readonly keeps?: string;
}

export const CRON_LINES: readonly CronLine[] = [
  // Backups.
  ['pg_dump shop | gzip > shop.gz', 'pg_dump'],
  ['pg_dump shop | gzip >$(date +%F).gz; find old -mtime +7 -delete', 'pg_dump', { skips: 'find' }],
  ['mysqldump shop | gzip > "shop-`date +%a`.gz" && find old -mtime +7 -delete', 'mysqldump', { skips: 'find' }],
  ['tar cf - site | gzip | aws s3 cp - s3://bucket/site.tgz', 'tar'],
  ["tar cf - site | ssh vault 'cat > site.tar'", 'tar'],
  ['cd site; tar cf - . | gzip > site.tgz; echo "Größe: 100%"', 'tar'],
  ['echo start\npg_dump shop > shop.sql\nrsync shop.sql vault:', 'pg_dump', { skips: 'rsync' }],
  ['set -e\npg_dump shop | gzip > shop.gz\nrsync shop.gz vault:', 'pg_dump', { skips: 'rsync' }],
  ['#!/usr/bin/env sh\npg_dump shop | gzip > shop.gz', 'pg_dump'],
  ['#!/bin/bash\n# Nightly\nday=$(date +%F)\npg_dump shop | gzip > $day.gz # dump\necho done', 'pg_dump'],
  ['systemctl stop app; tar cf - site | gzip > s.tgz; systemctl start app', 'tar', { keeps: 'systemctl start' }],
  ['touch job.lock; report | gzip > r.gz; rm -f job.lock', 'report', { keeps: 'rm' }],
  ['for db in a b; do pg_dump $db | gzip > $db.gz; done', 'pg_dump a', { keeps: 'pg_dump b' }],
  ['cd site && pg_dump shop | gzip > shop.gz; curl -fsS ping', 'pg_dump', { skips: 'curl' }],
  ['pg_dump shop | gzip > shop.gz || echo failed | mail -s backup root', 'pg_dump', { keeps: 'mail' }],
  ['pg_dump shop | gzip > shop.gz; rc=$?; logger "status $rc"; exit $rc', 'pg_dump'],
  // Wrappers.
  ['su - shop -c "pg_dump shop | gzip > shop-$(date +%F).gz"', 'pg_dump'],
  ["su shop -c 'pg_dump shop' | gzip > shop.gz", 'pg_dump'],
  ["sudo -u shop sh -c 'pg_dump shop | gzip > shop.gz'", 'pg_dump'],
  ["nice bash -c 'report | logger -t report'", 'report'],
  ["bash -o pipefail -c 'report | logger -t report'", 'report'],
  ["flock -n job.lock -c 'report | gzip > r.gz; find old -delete'", 'report', { skips: 'find' }],
  ["docker exec db sh -c 'mysqldump shop | gzip' > shop.gz", 'mysqldump'],
  ['ssh db "mysqldump shop | gzip" > shop.gz', 'mysqldump'],
  [`runuser -l shop -c "report | grep 'DENIED' | mail -s 'a b' root"`, 'report'],
  ['flock -n job.lock report 2>&1 | logger -t report', 'report'],
  // Reports.
  ['grep DENIED app.log | mail -s denied root', 'app.log'],
  ['cat app.log | grep DENIED | sort | uniq -c > denied.txt', 'app.log'],
  ['journalctl --since yesterday | grep -i denied | mail -E -s denied root', 'journalctl'],
  ['report 2>&1 | grep -v fine', 'report'],
  ['report | grep -c DENIED >> counts', 'report'],
  ['grep DENIED app.log | mail -s denied root || true', 'app.log'],
  ['grep DENIED app.log | sort | head -5 > top.txt', 'app.log'],
  ["awk '/DENIED/ {print $2}' app.log | sort -u > addresses", 'app.log'],
  ['diff app.log known.log | mail -E -s changes root', 'app.log'],
  ['(date; report; uptime) | mail -s report root', 'report'],
  ['report > out.txt 2>&1; cat out.txt | mail -s report root', 'report', { keeps: 'mail' }],
  ['report 2>&1 | tee -a out.txt | logger', 'report'],
  ['echo "disk: $(df | tail -1)" | mail -s disk root', 'df'],
  ["echo 'vacuum; select 1 | 2' | psql shop", 'psql'],
  // Early readers.
  ['du -a site | sort -rn | head -20 | mail -s largest root', 'du'],
  ['report > out.txt && ls -t | head -1', 'report'],
  ['report | head -3 > top.txt && rsync top.txt vault:', 'report', { skips: 'rsync' }],
  ['yes | report > out.txt', 'report'],
  // Conditions.
  ['test -f ready && report | logger', 'report'],
  ['[ -f ready ] && report | logger || true', 'report'],
  ['[ ! -f ready ] || report | logger', 'report'],
  ['if [ -f ready ]; then report | logger; fi', 'report'],
  ['grep -q DENIED app.log && echo denied | mail -s alert root', 'app.log'],
  ['ps ax | grep -v grep | grep -q fine || systemctl start app', 'systemctl'],
  ['ps ax | grep DENIED > /dev/null && systemctl restart app', 'systemctl'],
  ['curl -fsS health | grep -q DENIED', 'curl', { failsIfIdle: true }],
  ['curl -fsS health | grep -q fine || systemctl restart app', 'curl', { recovers: true, keeps: 'systemctl' }],
  ['if report | grep -q DENIED; then logger denied; fi', 'report'],
  // Housekeeping.
  ['find old -mtime +30 | xargs rm', 'find'],
  ['find old -mtime +30 -print0 | xargs -0 -r rm', 'find'],
  ['ls -t old | tail -n +2 | xargs rm -f', 'ls'],
  ['find old -type f | while read f; do rsync "$f" vault:; done', 'rsync a'],
  ["ps ax | grep DENIED | awk '{print $2}' | sort -u | xargs -r renice 5", 'renice'],
  ['sleep 0; report | logger -t report', 'report'],
];

/** Written after the checks, with the same rules. */
export const MORE_LINES: readonly CronLine[] = [
  [
    'mount vault; tar cf - site | gzip > s.tgz; find old -delete; umount vault',
    'tar',
    { keeps: 'umount', skips: 'find' },
  ],
  ['pg_dump shop | gzip > new.gz ; mv new.gz last.gz ;', 'pg_dump', { skips: 'mv' }],
  ['pg_dump a | gzip > a.gz; pg_dump b | gzip > b.gz', 'pg_dump a', { keeps: 'pg_dump b' }],
  ['n=$(grep DENIED app.log | wc -l); [ "$n" -gt 5 ] && echo $n | mail -s many root', 'app.log'],
  ['tail -n 500 app.log | LC_ALL=C grep -E "DENIED|FATAL" | cut -c1-80 >> seen 2>/dev/null', 'app.log'],
  ['{ report; journalctl -p err; } 2>&1 | logger', 'report'],
  ['cd site && [ -e ../ready ] && nice -n 19 report | logger', 'report'],
  ['report | gzip > r.gz && logger ok || logger failed', 'report', { keeps: 'logger failed' }],
  ['report | gzip > r.gz; curl -fsS ping/$?', 'report', { keeps: 'curl' }],
  ['report | gzip > r.gz; if [ $? -ne 0 ]; then echo failed | mail root; fi', 'report', { keeps: 'mail' }],
  ['for f in $(ls old | sort); do rsync $f vault: && rm $f; done', 'rsync a', { keeps: 'rsync b', skips: 'rm a' }],
  ['ls -t old | sed 1d | xargs -I{} mv {} attic', 'ls'],
  ['sudo -u shop bash -ec "cd site && report | tee out.txt"', 'report'],
  ["su -s /bin/sh shop -c 'test -f ready && report | logger'", 'report'],
  ['cat <<EOF | psql shop\nvacuum;\nEOF\necho done', 'psql'],
  ['#!/bin/sh -e\nlast=$(report | head -1)\necho "$last" | logger', 'report'],
  ['report | grep DENIED > hits && mail -s hits root < hits', 'report'],
  ['report | grep DENIED > hits; [ -s hits ] && mail -s hits root < hits', 'report'],
  ['pg_dump a | gzip > a.gz & pg_dump b | gzip > b.gz & wait', 'pg_dump a', { keeps: 'pg_dump b' }],
  ['dump() { pg_dump $1 | gzip > $1.gz; echo dumped; }\ndump shop', 'pg_dump'],
];
