import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../../base/errors.ts';
import { AttemptFailure } from '../../attempt-failure.ts';
import type { ClientContext } from '../common/client-context.ts';
import { type ContainerEngine, messageIn } from './system-container-engine.ts';

export interface ImageOptions {
  readonly image: string;
  readonly pull: string;
  readonly auth_file: string;
}

/** Pulls the image as the `pull` option requires. Throws an `AttemptFailure` if the engine cannot pull it. */
export async function ensureImage(
  engine: ContainerEngine,
  { image: given, pull, auth_file: file }: ImageOptions,
  environment: Readonly<Record<string, string | undefined>>,
  log: ClientContext['log'],
): Promise<void> {
  const image = given.trim();
  if (pull === 'never') return;
  if (pull === 'missing' && (await engine.ask('GET', `/images/${image}/json`)).status === 200) return;
  // Without a tag, the engine would pull all tags.
  const name = /[:@][^/]*$/.test(image) ? image : `${image}:latest`;
  const credentials = credentialsFor(image, file, environment);
  const headers = credentials === undefined ? {} : { 'x-registry-auth': credentials };
  const path = `/images/create?fromImage=${encodeURIComponent(name)}`;
  const response = await engine.open('POST', path, undefined, headers);
  const isPulling = response.statusCode === 200;
  let pullError = isPulling ? undefined : `status ${response.statusCode}`;
  // The response is JSON lines. A pull that fails midway reports the error in one of them.
  for await (const line of engine.lines(response))
    pullError = (isPulling ? errorIn(line) : messageIn(line)) ?? pullError;
  if (pullError !== undefined) throw new AttemptFailure('no image', `container: ${image}: ${pullError}`);
  log(`pulled ${image}`);
}

/** Older engines also put the message in `error`; newer ones do not. */
function errorIn(line: string): string | undefined {
  if (!line.includes('"error')) return undefined;
  const { errorDetail, error } = JSON.parse(line) as { errorDetail?: { readonly message?: string }; error?: string };
  return errorDetail?.message ?? error;
}

const DOCKER_HUB = 'https://index.docker.io/v1/';
/** Docker stores its login under the first of these, Podman under the second. */
const NAMES_OF_DOCKER_HUB: readonly string[] = [DOCKER_HUB, 'docker.io', 'index.docker.io', 'registry-1.docker.io'];

interface Login {
  readonly auth?: string;
  readonly identitytoken?: string;
}

/** Returns the encoded `docker login` credentials for an image's registry, if any. A given `file` must exist. */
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
