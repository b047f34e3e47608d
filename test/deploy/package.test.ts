/**
 * Installs a package on a minimal Debian. Needs root and debootstrap. Usage:
 * `CARILLON_PACKAGE=.build/package/carillon_0.18.0_amd64.deb npm test -- deploy/package`.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { deadLinks } from '../helpers/markdown.ts';

const file = process.env['CARILLON_PACKAGE'];
const skip = file === undefined && 'needs CARILLON_PACKAGE, the path of a .deb';

test('every link and deploy/ path in the packaged docs points to an existing file', { skip }, async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'carillon-files-'));
  t.after(() => rmSync(root, { recursive: true, force: true }));

  execFileSync('dpkg-deb', ['--extract', file ?? '', root]);

  const cwd = join(root, 'usr/lib/carillon/package');
  assert.deepEqual(await deadLinks(cwd), []);
  const referencedPaths = execFileSync('grep', ['-rhoP', '(?<![\\w/])deploy/[\\w./-]*\\w', 'docs'], {
    cwd,
    encoding: 'utf8',
  });
  const missing = referencedPaths.split('\n').filter((path) => !existsSync(join(cwd, path)));
  // The user generates the secrets, and the package must never contain any.
  assert.deepEqual(new Set(missing), new Set(['deploy/secrets', 'deploy/secrets/api-token']));
});

test('the package contains the replayers that old data needs', { skip }, () => {
  const listing = execFileSync('dpkg-deb', ['--contents', file ?? ''], { encoding: 'utf8' });

  for (const name of ['format-1', 'level-17'])
    assert.ok(listing.includes(`/usr/lib/carillon/package/dist/replayers/${name}.js\n`), name);
});

test('on a Debian without Node, the package runs a job, upgrades during a run, and uninstalls cleanly', {
  skip,
}, (t) => {
  const root = mkdtempSync(join(tmpdir(), 'carillon-debian-'));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  execFileSync('debootstrap', ['--variant=minbase', 'bookworm', root]);
  cpSync(resolve(file ?? ''), join(root, 'root/carillon.deb'));

  const output = execFileSync('unshare', [...UNSHARE, 'sh', '-euc', ENTER_CHROOT, root, TEST_SCRIPT], {
    encoding: 'utf8',
  });

  assert.match(output, /^hello from hello, due at /m);
  assert.match(output, /^ {2}carillon job fires hello$/m);
  assert.match(output, /^one plus one is 2$/m);
  assert.match(output, /^went on$/m);
  assert.match(output, /^Environment=CARILLON_JOB_USER=carillon-job$/m);
  assert.match(output, /^job directory: carillon-job 751$/m);
  // Only the user accounts remain.
  assert.match(output, /^left:$/m);
});

const UNSHARE = ['--net', '--pid', '--mount', '--fork', '--kill-child'];
/** SIOCSIFFLAGS with IFF_UP, since not every machine has `ip`. */
const ENTER_CHROOT = `
python3 -c "
import fcntl, socket, struct
fcntl.ioctl(socket.socket(), 0x8914, struct.pack('16sH14x', b'lo', 1))"
mount -t proc proc "$0/proc"
mount --rbind /dev "$0/dev"
exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root chroot "$0" sh -euc "$1"`;

const TEST_SCRIPT = `
cd
dpkg --install carillon.deb
cat /etc/systemd/system/carillon@.service.d/job-user.conf
stat --format='job directory: %U %a' /var/lib/carillon-jobs
begin() {
  carillon "$@" >>log 2>&1 &
  node=$!
  tries=0
  until carillon health >health 2>&1; do
    tries=$((tries + 1))
    [ "$tries" -lt 300 ] || { cat log health; exit 1; }
  done
}
end() {
  kill "$node"
  wait "$node" || :
}
begin dev --sample
until carillon job logs hello 2>/dev/null | grep hello; do :; done
grep --only-matching '  carillon job fires hello' log
end

carillon cluster key carillon.key
export CARILLON_TOKEN=$(carillon cluster token carillon.key)
export CARILLON_DATA_DIR=data CARILLON_CLUSTER_KEY_FILE=carillon.key CARILLON_FUNCTIONS_DIR=.
server='server --join 127.0.0.1 --bootstrap-expect 1 --survive-restarts --drain-timeout 1s'
begin $server
carillon job put --name long --schedule @manually --command "until [ -e $PWD/go ]; do sleep 0.1; done; echo went on"
carillon job put --name add --schedule @manually --executor function --executor-config module=add.mjs
echo 'export default (_, { log }) => log("one plus one is", 1 + 1);' >add.mjs
run=$(carillon job run --no-wait long)
dpkg --install carillon.deb
# The node has not loaded this part of its program before.
carillon job run add
end
begin $server
touch go
carillon run wait "$run"
end

dpkg --purge carillon
echo left: $(ls --directory /usr/lib/carillon /usr/bin/carillon /etc/carillon /var/lib/carillon /etc/systemd/system/carillon* 2>/dev/null)`;
