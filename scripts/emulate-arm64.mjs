// Runs a command so that it and its descendants can execute arm64 programs, also in a chroot or a container:
//   node scripts/emulate-arm64.mjs COMMAND…
// QEMU is registered in a private user namespace, so the machine's own binfmt_misc settings do not change. Needs root,
// Linux 6.7 and Debian's qemu-user-static.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';

const REGISTRATION = '/usr/lib/binfmt.d/qemu-aarch64.conf';
/** The outer shell waits for its ID mappings, because only a program started after them is root in the namespace. */
const WAIT = 'echo >&3; read -r _ <&3; exec unshare --mount sh -euc "$0" sh "$@" 3>&-';
const REGISTER = `
mount -t binfmt_misc binfmt_misc /proc/sys/fs/binfmt_misc
cat ${REGISTRATION} >/proc/sys/fs/binfmt_misc/register
exec "$@"`;

if (process.getuid() !== 0 || !existsSync(REGISTRATION)) {
  console.error("emulate-arm64: needs root and Debian's qemu-user-static");
  process.exit(2);
}
const child = spawn('unshare', ['--user', 'sh', '-euc', WAIT, REGISTER, ...process.argv.slice(2)], {
  stdio: ['inherit', 'inherit', 'inherit', 'pipe'],
});
child.stdio[3].once('data', () => {
  // Packages create users, so root alone is not enough; `unshare --map-users` would need entries in /etc/subuid.
  for (const map of ['uid_map', 'gid_map']) writeFileSync(`/proc/${child.pid}/${map}`, '0 0 65536');
  child.stdio[3].end('\n');
});
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => child.kill(signal));
const [status] = await once(child, 'exit');
process.exit(status ?? 1);
