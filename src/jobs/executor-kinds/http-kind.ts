/** Describes the `http` executor and its options, for the reference and the web UI. */
import { booleanOption, requiredOption, text } from '../options/option.ts';
import { executorKind } from './executor-kind.ts';

export const HTTP = executorKind({
  label: 'HTTP request',
  meaning:
    'sends an HTTP request and checks the response; `HTTP_PROXY` has no effect unless the node sets `--proxy env`',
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
    body: text({
      meaning:
        'the request body. A JSON object or array is sent as `application/json`, unless `headers` has a content type',
      form: { label: 'Body', lines: 2 },
    }),
    expectCode: text({
      meaning: 'status codes or classes that count as success, such as `200,206` or `2xx,404`',
      standard: '`2xx`',
      form: { label: 'Statuses that are a success', placeholder: '2xx' },
    }),
    expectBody: text({
      meaning:
        'a JavaScript regular expression that the first 64 KiB of the response must match; it may start with `(?i)`, `(?m)` or `(?s)`',
    }),
    redirectToGet: booleanOption({
      meaning:
        'follow redirects to any URL, even if they turn the request into a `GET` without its body. Otherwise a redirect to another page fails the attempt',
      standard: '`false`',
      form: { label: 'Follow all redirects' },
    }),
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
