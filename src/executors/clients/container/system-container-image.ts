import { AttemptFailure } from '../../attempt-failure.ts';
import type { ClientContext } from '../common/client-context.ts';
import { type ContainerEngine, messageIn } from './system-container-engine.ts';
import { credentialsFor } from './system-registry-credentials.ts';

export interface ImageOptions {
  readonly image: string;
  readonly pull: string;
  readonly auth_file: string;
}

/** Throws an `AttemptFailure` if the engine cannot pull the image. */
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
