import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../../base/errors.ts';
import { AttemptFailure } from '../../attempt-failure.ts';

const DOCKER_HUB = 'https://index.docker.io/v1/';
/** Docker stores its login under the first of these, Podman under the second. */
const NAMES_OF_DOCKER_HUB: readonly string[] = [DOCKER_HUB, 'docker.io', 'index.docker.io', 'registry-1.docker.io'];

interface Login {
  readonly auth?: string;
  readonly identitytoken?: string;
}

/**
 * Returns the `docker login` credentials for an image's registry, encoded for the engine, or undefined if there are
 * none. A file that the job specifies must exist.
 */
export function credentialsFor(
  image: string,
  file: string,
  { DOCKER_CONFIG: folder, HOME: home = '' }: Readonly<Record<string, string | undefined>>,
): string | undefined {
  let logins: Readonly<Record<string, Login>>;
  try {
    const path = file === '' ? join(folder ?? join(home, '.docker'), 'config.json') : file;
    logins = (JSON.parse(readFileSync(path, 'utf8')) as { readonly auths?: typeof logins }).auths ?? {};
  } catch (error) {
    if (file === '') return undefined;
    throw new AttemptFailure('bad configuration', `container: auth_file ${file}: ${messageOf(error)}`);
  }
  const registry = registryOf(image);
  const names = registry === DOCKER_HUB ? NAMES_OF_DOCKER_HUB : [registry, `https://${registry}`];
  const login = names.map((name) => logins[name]).find((one) => one !== undefined);
  if (login === undefined) return undefined;
  const [, username = '', password = ''] =
    /^([^:]*):(.*)$/s.exec(Buffer.from(login.auth ?? '', 'base64').toString()) ?? [];
  const { identitytoken } = login;
  const given = identitytoken === undefined ? { username, password } : { identitytoken };
  return Buffer.from(JSON.stringify({ ...given, serveraddress: registry })).toString('base64url');
}

/** Returns the first component of the image name if it looks like a host, otherwise Docker Hub. */
function registryOf(image: string): string {
  const [first = '', ...others] = image.split('/');
  const isHost = others.length > 0 && /[.:]|^localhost$/.test(first);
  return isHost && !NAMES_OF_DOCKER_HUB.includes(first) ? first : DOCKER_HUB;
}
