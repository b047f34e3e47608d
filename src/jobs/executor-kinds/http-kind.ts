/** Describes the `http` executor and its options, for the reference and the web UI. */
import { booleanOption, parsed, requiredOption, text } from '../options/option.ts';
import { BOOLEAN_SYNTAX, parseGoBool } from '../options/option-reader.ts';
import { executorKind } from './executor-kind.ts';

export const HTTP = executorKind({
  label: 'HTTP request',
  meaning:
    'sends an HTTP request and checks the response, following up to ten redirects; `HTTP_PROXY` has no effect unless the node sets `--proxy env`',
  task: 'url',
  payload: { option: 'body' },
  hasMemoryLimit: false,
  options: {
    url: requiredOption(text({ meaning: 'the URL', form: { label: 'URL', placeholder: 'https://example.org/hook' } })),
    method: requiredOption(
      text({
        meaning: 'the HTTP method, such as `GET`',
        form: { label: 'Method', known: ['GET', 'POST', 'PUT', 'PATCH', 'DELETE', 'HEAD'] },
      }),
    ),
    headers: text({
      meaning: 'lines of `Name: value`, or a list or an object of them',
      form: { label: 'Headers', lines: 2, placeholder: 'Accept: text/plain' },
    }),
    body: text({ meaning: 'the request body', form: { label: 'Body', lines: 2 } }),
    expectCode: text({
      meaning: 'status codes or classes that count as success, such as `200,206` or `2xx,404`',
      standard: 'any; `2xx` with the 2027 `defaults`',
      form: { label: 'Statuses that are a success', placeholder: 'any' },
    }),
    expectBody: text({
      meaning:
        'a JavaScript regular expression that the first 64 KiB of the response must match; it may start with `(?i)`, `(?m)` or `(?s)`',
    }),
    redirectToGet: parsed(
      {
        meaning:
          'follow a 301 or 302 that turns another method into `GET` and drops the body; if `false`, the attempt fails instead. A 303 is always followed',
        standard: '`true`; `false` with the 2027 `defaults`',
        form: { label: 'A redirect may change the method to GET' },
      },
      { type: 'boolean', parse: parseGoBool, allowed: BOOLEAN_SYNTAX, otherwise: true },
    ),
    timeout: {
      ...text({
        meaning: 'time limit for the whole request; a number without a unit means seconds, and 0 means no limit',
        standard: '`30s`',
        form: { label: 'Request timeout', placeholder: '30s' },
      }),
      type: 'duration',
    },
    debug: text({ meaning: 'any non-empty value adds the headers to the output' }),
    result: booleanOption({ meaning: "use the response, which must be JSON, as the run's result" }),
    tlsNoVerifyPeer: booleanOption({ meaning: "skip verification of the server's certificate" }),
    tlsRootCAsFile: text({ meaning: 'file on the node with the trusted CA certificates' }),
    tlsCertificateFile: text({ meaning: "the client's certificate, a file on the node" }),
    tlsCertificateKeyFile: text({ meaning: "the client's key, a file on the node" }),
  },
});
