/** Describes the `gcppubsub` executor (Google Cloud Pub/Sub), and validates its options. */
import { base64, type OptionValues, requiredOption, text, texts } from '../options/option.ts';
import type { OptionReader } from '../options/option-reader.ts';
import { executorKind, REQUEST_TIMEOUT } from './executor-kind.ts';

const options = {
  project: requiredOption(
    text({ meaning: 'the Google Cloud project', form: { label: 'Project', placeholder: 'my-project' } }),
  ),
  topic: requiredOption(text({ meaning: 'the topic to publish to', form: { label: 'Topic', placeholder: 'orders' } })),
  data: base64({ meaning: 'the message', form: { label: 'Message in base64', lines: 2, placeholder: 'aGVsbG8=' } }),
  attributes: texts({ meaning: 'message attributes, as a JSON object' }),
  timeout: REQUEST_TIMEOUT,
};

export const GCPPUBSUB = executorKind({
  label: 'Google Pub/Sub message',
  meaning:
    "publishes a message to Google Cloud Pub/Sub, with the node's credentials (`GOOGLE_APPLICATION_CREDENTIALS`, or those of the machine)",
  task: 'topic',
  payload: { option: 'data', isBase64: true },
  hasMemoryLimit: false,
  needs: ['google-auth-library'],
  options,
  check({ data, attributes }: OptionValues<typeof options>, reader: OptionReader) {
    if (data === '' && Object.keys(attributes).length === 0)
      reader.addError('data', 'base64; or attributes', 'a message needs data or attributes');
    const entries = Object.entries(attributes);
    const isOver = entries.some(([name, value]) => bytesOf(name) > 256 || bytesOf(value) > 1_024);
    if (isOver || entries.length > 100)
      reader.warn('Pub/Sub takes 100 attributes at most, with names of 256 and values of 1024 bytes');
  },
});

/** Avoids `Buffer`, which the web UI does not have. */
function bytesOf(text: string): number {
  return new TextEncoder().encode(text).length;
}
