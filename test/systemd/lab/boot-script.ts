/**
 * Runs as process 1 of new namespaces, and becomes systemd. Arguments: the machine's folder, the base system, the shared folder.
 * The machine cannot change the host's kernel settings, modules or clock.
 */
export const BOOT_SCRIPT = `
cd "$1"
mount -t overlay overlay -o "lowerdir=$2,upperdir=$1/disk,workdir=$1/overlay" root
cd root
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
for device in null zero full random urandom tty; do cp --archive /dev/$device dev/; done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666,gid=5 devpts dev/pts
ln -s pts/ptmx dev/ptmx
mount --bind -o ro "$3" mnt
pivot_root . media
umount --lazy /media
exec setpriv --bounding-set -sys_module,-sys_time,-sys_rawio env -i container=other /lib/systemd/systemd`;

/** These need hardware or a package mirror. */
export const MASKED_UNITS: readonly string[] = [
  'apt-daily.timer',
  'apt-daily-upgrade.timer',
  'console-getty.service',
  'e2scrub_all.timer',
  'e2scrub_reap.service',
  'fstrim.timer',
  'getty-static.service',
];
