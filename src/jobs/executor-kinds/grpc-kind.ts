/** Describes the `grpc` executor, and parses its options. */
import { type Headers, parseHeaders } from '../options/http-options.ts';
import { parsed, requiredOption, text } from '../options/option.ts';
import { executorKind, REQUEST_TIMEOUT } from './executor-kind.ts';

export interface GrpcTarget {
  /** `host:port`. */
  readonly server: string;
  readonly isTls: boolean;
  /** Fully qualified, including the package. */
  readonly service: string;
  readonly method: string;
}

export const GRPC_CODES: readonly string[] = [
  ...['OK', 'CANCELLED', 'UNKNOWN', 'INVALID_ARGUMENT', 'DEADLINE_EXCEEDED', 'NOT_FOUND', 'ALREADY_EXISTS'],
  ...['PERMISSION_DENIED', 'RESOURCE_EXHAUSTED', 'FAILED_PRECONDITION', 'ABORTED', 'OUT_OF_RANGE', 'UNIMPLEMENTED'],
  ...['INTERNAL', 'UNAVAILABLE', 'DATA_LOSS', 'UNAUTHENTICATED'],
];

const METADATA =
  'lines of "Name: value" in ASCII, or a JSON list of them; base64 if the name ends in -bin; no Connection, Content-Length and the like';
/** Connection-specific headers are illegal in HTTP/2: a call with one fails or hangs. */
const CONNECTION_HEADERS =
  /^(connection|content-length|http2-settings|keep-alive|proxy-connection|transfer-encoding|upgrade)$/i;

const PLACEHOLDER_TARGET: GrpcTarget = { server: '', isTls: false, service: '', method: '' };

export const GRPC = executorKind({
  label: 'gRPC call',
  meaning: 'calls a method on a gRPC server that supports reflection, and stores the response',
  task: 'url',
  payload: { option: 'body' },
  hasMemoryLimit: false,
  needs: ['@bufbuild/protobuf', '@grpc/grpc-js'],
  options: {
    url: requiredOption(
      parsed(
        {
          meaning: 'server, service and method; prefix with `https://` for TLS',
          form: { label: 'Method', placeholder: '10.0.0.5:9000/shop.Orders/Close' },
        },
        {
          type: 'string',
          parse: parseTarget,
          allowed: 'host:port/package.Service/Method',
          otherwise: PLACEHOLDER_TARGET,
        },
      ),
    ),
    body: text({ meaning: 'the request, as JSON', form: { label: 'Request', lines: 2, placeholder: '{"id": 4}' } }),
    headers: parsed(
      { meaning: 'metadata: lines of `Name: value`, or a list or an object of them' },
      { type: 'string', parse: parseMetadata, allowed: METADATA, otherwise: [] },
    ),
    expectCode: parsed(
      { meaning: 'the status that counts as success, by number or name', standard: '`0`, that is `OK`' },
      { type: 'string', parse: parseCode, allowed: `0 to 16, or a name such as ${GRPC_CODES[5]}`, otherwise: 0 },
    ),
    timeout: REQUEST_TIMEOUT,
  },
});

/** Like grpcurl, accepts a dot as well as a slash before the method. */
function parseTarget(given: string): GrpcTarget | undefined {
  const match = /^(?:(https?|grpcs?):\/\/)?([^/\s]+:\d+)\/([\w.]+)[/.](\w+)$/i.exec(given);
  if (match === null) return undefined;
  const [, scheme = '', server = '', service = '', method = ''] = match;
  return { server, isTls: scheme.toLowerCase().endsWith('s'), service, method };
}

/** gRPC metadata is more restricted than HTTP headers. */
function parseMetadata(given: string): Headers | undefined {
  const headers = parseHeaders(given);
  const isValid = headers?.every(([name, value]) => {
    const values = name.toLowerCase().endsWith('-bin') ? /^[A-Za-z0-9+/]*={0,2}$/ : /^[ -~]*$/;
    return /^[\w.-]+$/.test(name) && !CONNECTION_HEADERS.test(name) && values.test(value);
  });
  return isValid ? headers : undefined;
}

function parseCode(given: string): number | undefined {
  const code = /^\d+$/.test(given) ? Number(given) : GRPC_CODES.indexOf(given.toUpperCase());
  return code in GRPC_CODES ? code : undefined;
}
