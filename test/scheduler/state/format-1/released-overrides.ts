/** Recorded from release 5c8facfa: for each request, its hash, the stored overrides, and the executor's options. */

import type { ExecutorConfig } from '../../../../src/jobs/options/option-reader.ts';
import type { OldOverrides } from '../../../../src/scheduler/state/format-1/convert-overrides.ts';

interface RecordedRequest {
  readonly body: string;
  readonly hash: string;
  readonly change?: OldOverrides;
  readonly config: ExecutorConfig;
}

export const RELEASED_OVERRIDES: readonly { readonly job: object; readonly runs: readonly RecordedRequest[] }[] = [
  {
    job: { inputs: { note: 'none', n: 1 }, command: 'cat' },
    runs: [
      {
        body: '{"delay":"1m","payload":{"id":12345678901234567890, "a":"$secret:own"}}',
        hash: 'e16d739aa0f858c9447ac3810a490971',
        change: {
          executor: 'shell',
          executorConfig: { payload: 'eyJpZCI6MTIzNDU2Nzg5MDEyMzQ1Njc4OTAsImEiOiIkc2VjcmV0Om93biJ9' },
        },
        config: {
          command: 'cat',
          shell: 'true',
          payload: 'eyJpZCI6MTIzNDU2Nzg5MDEyMzQ1Njc4OTAsImEiOiIkc2VjcmV0Om93biJ9',
          env: 'note=none,n=1',
        },
      },
      {
        body: '{"delay":"1m","payload":"123","node":"n1"}',
        hash: '73e7136cb1593867af5727f91ed59b63',
        change: {
          executor: 'shell',
          executorConfig: { payload: 'MTIz' },
          supplied: { isText: true },
          node: 'n1',
          targets: 1,
        },
        config: { command: 'cat', shell: 'true', payload: 'MTIz', env: 'note=none,n=1' },
      },
      {
        body: '{"delay":"1m","payload":["secret:other"]}',
        hash: '0e47ad8626e4f28524772a8416efa56e',
        change: { executor: 'shell', executorConfig: { payload: 'WyJzZWNyZXQ6b3RoZXIiXQ==' } },
        config: { command: 'cat', shell: 'true', payload: 'WyJzZWNyZXQ6b3RoZXIiXQ==', env: 'note=none,n=1' },
      },
      {
        body: '{"delay":"1m","payload":null}',
        hash: '71df4be981c1d5b747616b98d97ee669',
        config: { command: 'cat', shell: 'true', env: 'note=none,n=1' },
      },
      {
        body: '{"delay":"1m","inputs":{"n":1.10,"note":"$secret:own"}}',
        hash: '4fa56d951a1d05b441925fc1d1e1ad59',
        change: { executor: 'shell', executorConfig: { env: 'n=1.10,note=$secret:own' } },
        config: { command: 'cat', shell: 'true', env: 'note=secret:own,n=1.10' },
      },
      {
        body: '{"delay":"1m","payload":{"note":"x"},"inputs":{"n":2}}',
        hash: 'a654c630427d760f8b2806d48112a54b',
        change: { executor: 'shell', executorConfig: { payload: 'eyJub3RlIjoieCJ9', env: 'n=2' } },
        config: { command: 'cat', shell: 'true', payload: 'eyJub3RlIjoieCJ9', env: 'note=none,n=1,n=2' },
      },
      {
        body: '{"delay":"1m","command":"tac","env":{"A":"secret:own"},"payload":"é","inputs":{"note":"a,b"},"tags":{}}',
        hash: 'b1aabbbb8804f494cabadfa9a17c6eef',
        change: {
          executor: 'shell',
          executorConfig: { command: 'tac', shell: 'true', env: '{"A":"secret:own","note":"a,b"}', payload: 'w6k=' },
          tags: {},
        },
        config: { command: 'tac', shell: 'true', env: '{"note":"a,b","n":"1","A":"value-of-own"}', payload: 'w6k=' },
      },
    ],
  },
  {
    job: {
      inputs: { note: 'none', n: 1 },
      executor: 'function',
      executor_config: { module: 'a.mjs', input: { pw: 'secret:own' } },
    },
    runs: [
      {
        body: '{"delay":"1m","payload":{"id":12345678901234567890, "a":"$secret:own"}}',
        hash: '055b2df3ee68a1af0e9ed93575911774',
        change: {
          executor: 'function',
          executorConfig: {
            input: { id: 12345678901234567000, a: '$secret:own' },
            'input as written': '{"id":12345678901234567890,"a":"$secret:own"}',
          },
        },
        config: {
          module: 'a.mjs',
          input: { note: 'none', n: 1, id: 12345678901234567000, a: 'secret:own' },
          'input as written': '{"note":"none","n":1,"id":12345678901234567890,"a":"secret:own"}',
        },
      },
      {
        body: '{"delay":"1m","payload":"123","node":"n1"}',
        hash: 'b82068001c7f9ba027839eb81ff9b1f6',
        change: { executor: 'function', executorConfig: { input: '123' }, node: 'n1', targets: 1 },
        config: { module: 'a.mjs', input: '123' },
      },
      {
        body: '{"delay":"1m","payload":["secret:other"]}',
        hash: '2da805b08e04b43994eb24d59358c753',
        change: { executor: 'function', executorConfig: { input: ['secret:other'] } },
        config: { module: 'a.mjs', input: ['value-of-other'] },
      },
      {
        body: '{"delay":"1m","payload":null}',
        hash: '66c1a1f678126dfcb90835b657e5bb6a',
        change: { executor: 'function', executorConfig: { input: null } },
        config: { module: 'a.mjs', input: null },
      },
      {
        body: '{"delay":"1m","inputs":{"n":1.10,"note":"$secret:own"}}',
        hash: 'aec0c84afb10e743dcb2b8dccbcccf83',
        change: {
          executor: 'function',
          executorConfig: { 'input as written': '', input: { pw: 'secret:own', n: 1.1, note: '$secret:own' } },
          supplied: { inputs: { n: 1.1, note: '$secret:own' }, isJobInput: true },
        },
        config: { module: 'a.mjs', input: { note: 'secret:own', n: 1.1, pw: 'value-of-own' } },
      },
      {
        body: '{"delay":"1m","payload":{"note":"x"},"inputs":{"n":2}}',
        hash: '3e54eacdff1b7bd71f1df2f3f4483980',
        change: {
          executor: 'function',
          executorConfig: { 'input as written': '', input: { note: 'x', n: 2 } },
          supplied: { inputs: { n: 2 } },
        },
        config: { module: 'a.mjs', input: { note: 'x', n: 2 } },
      },
    ],
  },
  {
    job: { executor: 'worker' },
    runs: [
      {
        body: '{"delay":"1m","payload":{"id":12345678901234567890, "a":"$secret:own"}}',
        hash: '31edf9edaa4501474ee9fbe9969fd0b6',
        change: {
          executor: 'worker',
          executorConfig: {
            input: { id: 12345678901234567000, a: '$secret:own' },
            'input as written': '{"id":12345678901234567890,"a":"$secret:own"}',
          },
        },
        config: {
          input: { id: 12345678901234567000, a: 'secret:own' },
          'input as written': '{"id":12345678901234567890,"a":"secret:own"}',
        },
      },
      {
        body: '{"delay":"1m","payload":"123","node":"n1"}',
        hash: 'd3b020f8f9301b59cad474003feeafc3',
        change: { executor: 'worker', executorConfig: { input: '123' }, node: 'n1', targets: 1 },
        config: { input: '123' },
      },
      {
        body: '{"delay":"1m","payload":["secret:other"]}',
        hash: '9966b31b3d09876206ac722556705eb5',
        change: { executor: 'worker', executorConfig: { input: ['secret:other'] } },
        config: { input: ['value-of-other'] },
      },
      {
        body: '{"delay":"1m","payload":null}',
        hash: 'cd646f8d85dd8d80bfde0289c65c160e',
        change: { executor: 'worker', executorConfig: { input: null } },
        config: { input: null },
      },
    ],
  },
  {
    job: { executor: 'http', executor_config: { method: 'POST', url: 'http://127.0.0.1/' } },
    runs: [
      {
        body: '{"delay":"1m","payload":{"id":12345678901234567890, "a":"$secret:own"}}',
        hash: '61b0c00abd53327f4841705b3feef9cb',
        change: { executor: 'http', executorConfig: { body: '{"id":12345678901234567890,"a":"$secret:own"}' } },
        config: { method: 'POST', url: 'http://127.0.0.1/', body: '{"id":12345678901234567890,"a":"secret:own"}' },
      },
      {
        body: '{"delay":"1m","payload":"123","node":"n1"}',
        hash: 'a1ed9333d35ca403580c55ff934bacbb',
        change: {
          executor: 'http',
          executorConfig: { body: '123' },
          supplied: { isText: true },
          node: 'n1',
          targets: 1,
        },
        config: { method: 'POST', url: 'http://127.0.0.1/', body: '123' },
      },
      {
        body: '{"delay":"1m","payload":["secret:other"]}',
        hash: '7c831333cc1881379887e1074d89f4ec',
        change: { executor: 'http', executorConfig: { body: '["secret:other"]' } },
        config: { method: 'POST', url: 'http://127.0.0.1/', body: '["value-of-other"]' },
      },
      {
        body: '{"delay":"1m","payload":null}',
        hash: '71df4be981c1d5b747616b98d97ee669',
        config: { method: 'POST', url: 'http://127.0.0.1/' },
      },
    ],
  },
  {
    job: {
      executor: 'rabbitmq',
      executor_config: { url: 'amqp://127.0.0.1', 'queue.name': 'q', 'message.base64Body': 'YQ==' },
    },
    runs: [
      {
        body: '{"delay":"1m","payload":{"id":12345678901234567890, "a":"$secret:own"}}',
        hash: 'e6aea894636105f01c6a0bb3717e29cb',
        change: {
          executor: 'rabbitmq',
          executorConfig: { 'message.base64Body': '', 'message.body': '{"id":12345678901234567890,"a":"$secret:own"}' },
        },
        config: {
          url: 'amqp://127.0.0.1',
          'queue.name': 'q',
          'message.base64Body': '',
          'message.body': '{"id":12345678901234567890,"a":"secret:own"}',
        },
      },
      {
        body: '{"delay":"1m","payload":"123","node":"n1"}',
        hash: 'd328817095d2c7efaeeb11d8de0ffd7c',
        change: {
          executor: 'rabbitmq',
          executorConfig: { 'message.base64Body': '', 'message.body': '123' },
          supplied: { isText: true },
          node: 'n1',
          targets: 1,
        },
        config: { url: 'amqp://127.0.0.1', 'queue.name': 'q', 'message.base64Body': '', 'message.body': '123' },
      },
      {
        body: '{"delay":"1m","payload":["secret:other"]}',
        hash: '1831aa9cbf41d45f2709f8202ca61a7b',
        change: {
          executor: 'rabbitmq',
          executorConfig: { 'message.base64Body': '', 'message.body': '["secret:other"]' },
        },
        config: {
          url: 'amqp://127.0.0.1',
          'queue.name': 'q',
          'message.base64Body': '',
          'message.body': '["value-of-other"]',
        },
      },
      {
        body: '{"delay":"1m","payload":null}',
        hash: '71df4be981c1d5b747616b98d97ee669',
        config: { url: 'amqp://127.0.0.1', 'queue.name': 'q', 'message.base64Body': 'YQ==' },
      },
    ],
  },
];
