/** Configures the AWS SDK for S3 and compatible stores, and words its errors. Only this file loads the SDK. */
import { S3, type S3ClientConfig, type S3ServiceException } from '@aws-sdk/client-s3';
import { CodedError, messageOf } from '../base/errors.ts';
import { NameTakenError } from './backup-store.ts';
import { handle } from './system-s3-transport.ts';

export interface S3Request<Output> {
  /** For error messages, such as `PUT prod/a.gz`. */
  readonly what: string;
  /** `condition` belongs in the input of a write. */
  readonly send: (s3: S3, condition: { readonly IfNoneMatch?: string }) => Promise<Output>;
  /** The key of a conditional write, which throws `NameTakenError` if the object exists. */
  readonly exclusiveKey?: string | undefined;
}

type S3Error = Partial<S3ServiceException> & {
  readonly Code?: string;
  readonly Region?: string;
  readonly Endpoint?: string;
};

const ATTEMPTS_MAX = 4;
/** A process has one configuration. Its client caches the credentials of a role until they expire. */
const clients = new Map<string, S3>();

/** The SDK retries transient failures. Throws with the store's error code and message. */
export async function requestS3<Output>(environment: NodeJS.ProcessEnv, request: S3Request<Output>): Promise<Output> {
  const { what, send, exclusiveKey } = request;
  try {
    return await send(clientFor(environment), exclusiveKey === undefined ? {} : { IfNoneMatch: '*' });
  } catch (cause) {
    const { name, $metadata: { httpStatusCode: status } = {} } = cause as S3Error;
    if (exclusiveKey !== undefined) {
      if (status === 412 || name === 'ConditionalRequestConflict') throw new NameTakenError(exclusiveKey);
      // Some stores have no conditional writes.
      if (status === 501 || (status === 400 && name !== 'RequestTimeout'))
        return requestS3(environment, { what, send });
    }
    if (cause instanceof CodedError) throw cause;
    throw new CodedError('invalid', describe(what, cause as S3Error), { cause });
  }
}

function clientFor(environment: NodeJS.ProcessEnv): S3 {
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = environment;
  const { AWS_SESSION_TOKEN: sessionToken, AWS_REGION, AWS_DEFAULT_REGION } = environment;
  const endpoint = environment['AWS_ENDPOINT_URL_S3'] || environment['AWS_ENDPOINT_URL'];
  const account: S3ClientConfig = {
    region: AWS_REGION || AWS_DEFAULT_REGION || 'us-east-1',
    ...(endpoint && { endpoint, forcePathStyle: true }),
    // The SDK's default chain, which applies without keys, would prefer `AWS_PROFILE` to them.
    ...(accessKeyId &&
      secretAccessKey && { credentials: { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) } }),
  };
  return clients.getOrInsertComputed(JSON.stringify(account), () => createClient(account));
}

function createClient(account: S3ClientConfig): S3 {
  const s3 = new S3({
    ...account,
    requestHandler: { handle },
    maxAttempts: ATTEMPTS_MAX,
    // An endpoint in the user's AWS profile must not redirect the backups.
    ignoreConfiguredEndpointUrls: true,
    // Many compatible stores lack Amazon's newer checksums, and many proxies do not pass on `100 Continue`.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    expectContinueHeader: false,
  });
  // S3 asks for a retry with this code, but the SDK does not know it.
  s3.middlewareStack.add(
    (next) => (request) =>
      next(request).catch((error: Error) => {
        throw error.name === 'OperationAborted' ? Object.assign(error, { $retryable: {} }) : error;
      }),
    { step: 'deserialize', priority: 'high' },
  );
  return s3;
}

function describe(what: string, error: S3Error): string {
  const { name, Code: code, Region: region, Endpoint: endpoint, $metadata, $response } = error;
  const status = $metadata?.httpStatusCode;
  if (name === 'CredentialsProviderError')
    return `S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment, or a role: ${error.message}`;
  if (status === undefined) return `cannot ${what}: ${messageOf(error)}`;
  const isElsewhere = status === 301 || status === 307 || code === 'AuthorizationHeaderMalformed';
  const home = $response?.headers['x-amz-bucket-region'] ?? region;
  const place =
    home === undefined ? `at ${endpoint}: set AWS_REGION to the region there` : `in ${home}: set AWS_REGION=${home}`;
  const advice = isElsewhere && (home ?? endpoint) !== undefined ? `; the bucket is ${place}` : '';
  const detail = code === undefined ? ", in a format other than S3's" : `: ${code}: ${error.message}`;
  return `the store answered ${status} to ${what}${detail}${advice}`;
}
