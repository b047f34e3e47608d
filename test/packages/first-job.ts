/**
 * Installs each package into its own minimal Debian, runs jobs on a server there, and removes the package again:
 * `npm run test:packages -- FILE…`. Other files are ignored, so `FOLDER/*` works. The file name lacks `.test` to keep it out
 * of `test:all`.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, lstatSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { DebianRoot } from './debian-root.ts';

interface Format {
  readonly name: RegExp;
  /** `file` is a path in the root. */
  install(root: DebianRoot, file: string): void;
  uninstall?(root: DebianRoot): void;
}

const FORMATS: readonly Format[] = [
  {
    name: /\.deb$/,
    install: (root, file) => root.inside(`dpkg --install ${file}`),
    uninstall: (root) => root.inside('dpkg --remove carillon'),
  },
  {
    name: /\.rpm$/,
    // Debian has the required libraries, but its RPM database does not list them. The second pass acts as an upgrade.
    install: (root, file) => {
      for (const mode of [['--install'], ['--upgrade', '--replacepkgs']])
        rpm(root, ...mode, '--nodeps', '--ignorearch', join(root.path, file));
      rpm(root, '--verify', '--nodeps', 'carillon');
    },
    uninstall: (root) => rpm(root, '--erase', 'carillon'),
  },
  {
    name: /^carillon-\d.+\.tar\.xz$/,
    install: (root, file) => {
      root.outside('tar', '--extract', '--file', join(root.path, file), '--directory', join(root.path, 'opt'));
      root.inside('ln -s /opt/carillon-*/bin/carillon /usr/bin/ && useradd --system --create-home carillon');
    },
  },
];

/** A server rather than `carillon dev`, to run every native part: Node, LevelDB, nats-server and the job starter. */
const TEST_SCRIPT = `
cd
carillon cluster key carillon.key
export CARILLON_URL=http://127.0.0.1:8080 CARILLON_TOKEN=$(carillon cluster token carillon.key)
carillon server --join 127.0.0.1 --bootstrap-expect 1 --cluster-key-file carillon.key --data-dir data --functions-dir . >log 2>&1 &
server=$!
trap "[ \\$? = 0 ] || cat log >&2" EXIT
until carillon health >/dev/null 2>&1; do kill -0 "$server"; sleep 1; done
carillon job put --name machine --schedule @manually --command "uname -m"
carillon job run machine
echo "export default (_, { log }) => log(process.arch, 1 + 1);" >add.mjs
carillon job put --name add --schedule @manually --executor function --executor-config module=add.mjs
carillon job run add
carillon job put --name manual --schedule @manually --executor http --executor-config method=GET --executor-config expectCode=200 \\
  --executor-config url=$CARILLON_URL/ui/manual/networking.html --executor-config "expectBody=Zones and regions"
carillon job run manual >/dev/null
kill "$server"
wait "$server"`;

const packages = process.argv.slice(2).flatMap((file) => {
  const format = FORMATS.find(({ name }) => name.test(basename(file)));
  return format === undefined ? [] : [{ file, format }];
});
assert.ok(packages.length > 0, 'usage: npm run test:packages -- FILE… (.deb, .rpm or .tar.xz)');

for (const { file, format } of packages) {
  const name = basename(file);
  const isArm = /arm64|aarch64/.test(name);

  if (name.endsWith('.deb'))
    test(`lintian finds no error in ${name}`, () => {
      const { status, stdout, stderr, error } = spawnSync('lintian', ['--fail-on=error', file], { encoding: 'utf8' });

      assert.equal(status, 0, error?.message ?? `${stdout}${stderr}`);
    });

  test(`${name} installs and runs a first job`, (t) => {
    const root = new DebianRoot(isArm ? 'arm64' : 'x64');
    t.after(() => root.remove());
    root.create();
    cpSync(file, join(root.path, name));

    format.install(root, `/${name}`);
    const output = root.inside(`runuser --user carillon -- sh -euc '${TEST_SCRIPT}'`);

    assert.match(output, isArm ? /^aarch64$/m : /^x86_64$/m);
    assert.match(output, isArm ? /^arm64 2$/m : /^x64 2$/m);
    if (format.uninstall === undefined) return;
    format.uninstall(root);
    for (const path of ['usr/bin/carillon', 'usr/lib/carillon'])
      assert.equal(lstatSync(join(root.path, path), { throwIfNoEntry: false }), undefined, `${path} is left`);
    assert.ok(existsSync(join(root.path, 'var/lib/carillon/data')), 'removal keeps the data');
  });
}

function rpm(root: DebianRoot, ...args: readonly string[]): void {
  root.outside('rpm', '--root', root.path, '--dbpath', '/var/lib/rpm', ...args);
}
