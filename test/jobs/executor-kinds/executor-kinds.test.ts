import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EXECUTORS } from '../../../src/jobs/executor-kinds/executor-kinds.ts';
import { readOptions } from '../../../src/jobs/executor-kinds/read-options.ts';
import { WRITTEN_INPUT } from '../../../src/jobs/values/raw-input.ts';

for (const [executor, { options, task, payload }] of Object.entries(EXECUTORS)) {
  test(`the ${executor} executor reads exactly the options declared for it`, () => {
    const requiredOptions = Object.entries(options).filter(
      ([name, { isNeeded, form }]) =>
        isNeeded === true || name === task || (name === payload?.option && form?.placeholder !== undefined),
    );
    const config = Object.fromEntries(
      requiredOptions.map(([name, { form }]) => [name, form?.known?.[0] ?? form?.placeholder ?? 'a']),
    );

    const parsed = readOptions(executor, config);

    assert.equal(parsed.type, 'options', JSON.stringify(parsed));
    const unused = parsed.type === 'options' ? parsed.ignored.unused : [];
    const names = [...Object.keys(config), ...unused].filter((name) => name !== WRITTEN_INPUT);
    assert.deepEqual(names.sort(), Object.keys(options).sort());
    assert.ok(Object.hasOwn(options, task));
    assert.ok(payload === null || Object.hasOwn(options, payload.option));
  });
}

test('each executor has a label and labelled main options for the web UI form', () => {
  const forms = Object.entries(EXECUTORS).map(([executor, { label, options }]) => {
    const fields = Object.entries(options).flatMap(([name, { form }]) => (form ? [`${name}=${form.label}`] : []));
    return [executor, `${label}: ${fields.join(', ')}`];
  });

  assert.deepEqual(Object.fromEntries(forms), {
    shell: 'Command: command=Command',
    http: 'HTTP request: url=URL, method=Method, headers=Headers, body=Body, expectCode=Statuses that are a success, redirectToGet=Follow all redirects, timeout=Request timeout',
    function: 'Function: module=Module, input=Input',
    worker: 'Worker: input=Input',
    container: 'Container: image=Image, command=Command, env=Variables, volumes=Volumes',
    docker: 'Container: image=Image, command=Command, env=Variables, volumes=Volumes',
    kubernetes: 'Kubernetes Job: image=Image, command=Command, namespace=Namespace',
    nats: 'NATS message: url=Server, subject=Subject, message=Message',
    rabbitmq: 'RabbitMQ message: url=Server, queue.name=Queue, message.body=Message',
    kafka: 'Kafka message: brokerAddress=Brokers, topic=Topic, key=Message key, message=Message',
    grpc: 'gRPC call: url=Method, body=Request',
    gcppubsub: 'Google Pub/Sub message: project=Project, topic=Topic, data=Message in base64',
  });
});
