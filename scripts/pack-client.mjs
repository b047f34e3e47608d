// Packs @carillon/client into the current folder, and prints the file's name.
import { execSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const library = fileURLToPath(new URL('../clients/typescript', import.meta.url));
// A shell finds `npm.cmd` on Windows.
execSync(`npm pack --silent "${library}"`, { stdio: 'inherit' });
