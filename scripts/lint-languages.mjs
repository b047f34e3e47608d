// Checks the format, lint and types of Python and Go code: `node scripts/lint-languages.mjs python go`. `npm run check`
// runs it for the languages whose files have changed. The Python tools are installed from PyPI into `.build/` once.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const PYTHON = 'clients/python';
const TOOLS = '.build/python-tools';
const LANGUAGES = { python: lintPython, go: lintGo };

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const languages = process.argv.slice(2);
if (languages.length === 0 || languages.some((name) => !Object.hasOwn(LANGUAGES, name)))
  stop('expected python, go or both');
for (const name of languages) LANGUAGES[name]();

function lintPython() {
  installPythonTools();
  const [ruff, mypy] = ['ruff', 'mypy'].map((tool) => resolve(TOOLS, 'bin', tool));
  const files = filesOf('*.py').map((file) => resolve(file));
  const options = ['--no-cache', '--config', 'pyproject.toml'];
  run(PYTHON, ruff, 'format', '--check', ...options, ...files);
  run(PYTHON, ruff, 'check', ...options, ...files);
  run(PYTHON, mypy, '--cache-dir', resolve(TOOLS, 'mypy-cache'));
}

function installPythonTools() {
  const requirements = `${PYTHON}/requirements-dev.txt`;
  const wanted = readFileSync(requirements, 'utf8') + readFileSync(`${PYTHON}/requirements.txt`, 'utf8');
  const stamp = `${TOOLS}/installed`;
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return;
  run('.', 'python3', '-m', 'venv', '--clear', TOOLS);
  run('.', `${TOOLS}/bin/pip`, 'install', '--quiet', '--disable-pip-version-check', '--requirement', requirements);
  writeFileSync(stamp, wanted);
}

function lintGo() {
  const unformatted = execFileSync('gofmt', ['-l', ...filesOf('*.go')], { encoding: 'utf8' });
  if (unformatted !== '') stop(`run gofmt -w on these files:\n${unformatted}`);
  for (const file of filesOf('*go.mod')) run(dirname(file), 'go', 'vet', './...');
}

/** Includes new files, unless git ignores them. */
function filesOf(pattern) {
  const args = ['ls-files', '--cached', '--others', '--exclude-standard', '-z', pattern];
  return execFileSync('git', args, { encoding: 'utf8' }).split('\0').filter(existsSync);
}

function run(cwd, program, ...args) {
  const { status, signal, error } = spawnSync(program, args, { cwd, stdio: 'inherit' });
  if (status !== 0) stop(`${program} ${args[0]} in ${cwd}: ${error?.message ?? signal ?? `exit code ${status}`}`);
}

function stop(message) {
  console.error(`lint-languages: ${message}`);
  process.exit(1);
}
