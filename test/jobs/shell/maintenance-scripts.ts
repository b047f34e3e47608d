/** Model-written scripts in the idioms of public ones. Many contain a command that fails although nothing is wrong. */
export const MAINTENANCE_SCRIPTS: Readonly<Record<string, string>> = {
  'incremental export': `set -eu
last=$(cat last-id 2>/dev/null || echo 0)
report --after "$last" > export.csv
echo 7 > last-id`,
  'dynamic DNS': `old=$(cat address)
new=$(curl -fsS address-service)
if [ "$old" != "$new" ]; then curl -fsS "update?ip=$new"; fi
echo "$new" > address`,
  'numbered backups': `mv dump.1 dump.2
mv dump.0 dump.1
pg_dump shop > dump.0`,
  'configuration history': `cd site
git add -A
git commit -m nightly
git push`,
  'commit with a remark': `set -e
git add -A
git commit -m nightly || echo "No changes"
git push`,
  'backup repository': `restic init
restic backup site
restic forget --keep-daily 7`,
  'container update': `docker pull shop
docker stop shop
docker rm shop
docker run -d --name shop shop`,
  'image cleanup': `docker rmi $(docker images -qf dangling=true)
docker volume prune -f`,
  'log compression': `gzip -nf inbox/*.csv
echo compressed`,
  'inbox loader': `for file in inbox/*.csv; do
  cp "$file" site/
  rm -f "$file"
done
echo loaded`,
  'retention before a dump': `ls site/*.sql | tail -n +8 | xargs -r rm
pg_dump shop > site/shop.sql`,
  'package changes': `report > packages.new
diff packages.old packages.new | mail -E root
mv packages.new packages.old`,
  'crontab installer': `(crontab -l; echo '@daily report') | sort -u > table
echo installed`,
  'optional hook': `./before-backup 2>/dev/null
pg_dump shop > shop.sql`,
  'quiet logging': `#!/bin/bash
log() { [ -n "$VERBOSE" ] && echo "$1"; }
log starting
pg_dump shop > shop.sql
echo done`,
  'optional error log': `set -e
grep ERROR errors.log | mail -E root || true
report > summary`,
  'mail if there is news': `docker images -q > news && [ -s news ] && mail root < news
echo checked`,
  'dump and upload': `#!/bin/bash
mkdir -p dumps
pg_dump shop | gzip -n > dumps/shop.gz
rsync -a dumps vault:
echo done`,
  'cold backup': `systemctl stop shop
rsync -a site vault:
systemctl start shop`,
  'all databases': `for db in shop crm; do
  pg_dump $db > $db.sql
  rsync $db.sql vault:
done`,
};

/** Like the real programs, these fail if there is nothing to do, or if something does not exist yet or exists already. */
export const HEALTHY_PROGRAMS: Readonly<Record<string, string>> = {
  'report pg_dump curl': 'echo rows',
  'rsync systemctl': '',
  mail: 'cat',
  crontab: 'cat table.installed',
  git: '[ "$1 $DAY" != "commit idle" ]',
  restic: '[ $1 != init ] || [ $DAY = first ]',
  docker: 'case $1 in stop|rm) [ $DAY != first ];; rmi) [ $# -gt 1 ];; images) [ $DAY != busy ] || echo a1;; esac',
};
