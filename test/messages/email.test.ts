/** Email notifications. `mayHaveIt` marks a timed-out email that may still have arrived. */
import assert from 'node:assert/strict';
import dns from 'node:dns';
import { mkdtemp, rm } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import os, { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { VirtualClock } from '../base/virtual-clock.ts';
import { makeCertificates } from '../helpers/certificates.ts';
import { contentOf, startMailServer } from '../helpers/mail-server.ts';
import { createSender } from './create-sender.ts';
import { sampleNotification } from './sample-notification.ts';

/** 127.0.0.1, in a form that the sender does not treat as local. */
const NON_LOCAL_HOST = '::ffff:127.0.0.1';

test('the owner of a failed job gets an email, sent with TLS and authentication', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-mail-'));
  after(() => rm(directory, { recursive: true }));
  await makeCertificates(directory, `IP:${NON_LOCAL_HOST}`);
  const server = await startMailServer({ certificates: directory });
  after(() => server.close());
  process.env['SSL_CERT_FILE'] = join(directory, 'ca.crt');
  after(() => delete process.env['SSL_CERT_FILE']);
  const { sender } = createSender({
    mailHost: NON_LOCAL_HOST,
    mailPort: server.port,
    mailUsername: 'me',
    mailPassword: 'secret',
  });

  const undelivered = await sender.send(sampleNotification(), null);

  assert.deepEqual(undelivered, []);
  assert.equal(server.mails.length, 1);
  const mail = await server.next();
  assert.equal(mail.isEncrypted, true);
  assert.equal(mail.login, 'me secret');
  assert.deepEqual([mail.from, mail.to], ['carillon@example.org', ['ann@example.org']]);
  assert.match(mail.text, /^Subject: \[Carillon\] backup failed: exit code 3$/m);
  assert.match(mail.text, /^Message-ID: <m-17@example.org>$/m);
  assert.equal(
    contentOf(mail, 'text/plain'),
    [
      'backup failed: exit code 3.',
      '',
      'Cluster:       main',
      'Due:           2026-12-24 03:00:00 Europe/Berlin',
      'Started:       2026-12-24 03:00:00 Europe/Berlin',
      'Ended:         2026-12-24 03:00:12 Europe/Berlin, after 12s',
      'Attempts:      3',
      'Node:          a1',
      'Failures:      2 in a row',
      'Last success:  2026-12-22 03:00:10 Europe/Berlin',
      'Next:          2026-12-25 03:00:00 Europe/Berlin',
      'Owner:         Ann',
      'Retry:         carillon run retry r1 --url https://jobs.example.org',
      '',
      'https://jobs.example.org/ui/jobs/backup/runs/r1',
      '',
      'Last lines of output:',
      '',
      'copying',
      'disk full',
      '',
    ].join('\n'),
  );
});

test('an untrusted certificate is accepted unless a password would be sent to a remote host', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-mail-'));
  after(() => rm(directory, { recursive: true }));
  await makeCertificates(directory, 'IP:127.0.0.1');
  const server = await startMailServer({ certificates: directory });
  after(() => server.close());
  const login = { mailUsername: 'me', mailPassword: 'secret' };
  const cases = [
    { mailHost: '127.0.0.1', isSent: true },
    { mailHost: '127.0.0.1', ...login, isSent: true },
    { mailHost: NON_LOCAL_HOST, isSent: true },
    { mailHost: NON_LOCAL_HOST, ...login, isSent: false },
  ];

  for (const { isSent, ...settings } of cases) {
    const before = server.mails.length;
    const { sender } = createSender({ ...settings, mailPort: server.port });

    const undelivered = await sender.send(sampleNotification(), null);

    assert.equal(server.mails.length - before, isSent ? 1 : 0, JSON.stringify(settings));
    if (isSent) assert.equal(server.mails.at(-1)?.isEncrypted, true);
    else assert.match(JSON.stringify(undelivered), /certificate/);
  }
});

test('user input cannot inject email headers, HTML or terminal escape sequences', async () => {
  const server = await startMailServer();
  after(() => server.close());
  const { sender } = createSender({ mailHost: '127.0.0.1', mailPort: server.port });
  const { run } = sampleNotification();
  const output = '10%\r50%\r100%\n\u001b[31mred\u001b[0m\u0007 <b>[ok]</b>\n[done]\n';

  await sender.send(
    sampleNotification(
      { reason: 'bad\r\nBcc: eve@example.org', run: run && { ...run, output } },
      { displayName: 'x\nBcc: eve@example.org', ownerEmail: 'Ann <ann@example.org>\r\nBcc: eve' },
    ),
    null,
  );

  const mail = await server.next();
  assert.deepEqual(mail.to, ['ann@example.org']);
  assert.doesNotMatch(mail.text, /^Bcc:/m);
  assert.match(contentOf(mail, 'text/plain'), /\n100%\nred <b>\[ok\]<\/b>\n\[done\]\n/);
  const html = contentOf(mail, 'text/html');
  assert.match(html, /<pre>100%\nred &lt;b&gt;\[ok\]&lt;\/b&gt;\n\[done\]<\/pre>/);
  assert.match(html, /<td>x Bcc: eve@example\.org<\/td>/);
});

test("the SMTP greeting has the host name if it is fully qualified, and otherwise the sender's domain", async (context) => {
  const greetings: string[] = [];
  const server = await startMailServer({ onGreeting: (name) => greetings.push(name) });
  const hostname = context.mock.method(os, 'hostname');
  syncBuiltinESMExports();
  context.after(() => {
    hostname.mock.restore();
    syncBuiltinESMExports();
    return server.close();
  });

  for (const name of ['s1', 'localhost.localdomain', 's1.example.net']) {
    hostname.mock.mockImplementation(() => name);
    await createSender({ mailHost: '127.0.0.1', mailPort: server.port }).sender.send(sampleNotification(), null);
  }

  assert.deepEqual(greetings, ['example.org', 'example.org', 's1.example.net']);
});

test('an email has a mobile-friendly HTML part that links to the run and loads no external resources', async () => {
  const server = await startMailServer();
  after(() => server.close());
  const { sender } = createSender({ mailHost: '127.0.0.1', mailPort: server.port });

  await sender.send(sampleNotification({}, { name: 'a "b" & <c>' }), null);

  const html = contentOf(await server.next(), 'text/html');
  const link = 'https://jobs.example.org/ui/jobs/a%20%22b%22%20%26%20%3Cc%3E/runs/r1';
  assert.match(html, /<h1>a &quot;b&quot; &amp; &lt;c&gt; failed: exit code 3<\/h1>/);
  assert.deepEqual(html.match(/(?:href|src|url\(|@import)\b[^>]*/g), [`href="${link}"`]);
  assert.match(html, /<meta name="viewport"/);
  assert.match(html, /prefers-color-scheme: dark/);
});

test('an email with a custom template contains only that text', async () => {
  const server = await startMailServer();
  after(() => server.close());
  const { sender } = createSender({
    mailHost: '127.0.0.1',
    mailPort: server.port,
    mailPayload: '{{.JobName}} {{.Success}}',
  });

  await sender.send(sampleNotification(), null);

  const { text } = await server.next();
  assert.match(text, /^Content-Type: text\/plain/m);
  assert.match(text, /\n\nbackup false\n$/);
});

test('retries do not duplicate an email that the SMTP server is slow to accept', async () => {
  // https://www.rfc-editor.org/rfc/rfc5321#section-4.5.3.2.6: ten minutes after the end of the data.
  let release = (): void => {};
  const confirmation = new Promise<void>((resolve) => {
    release = resolve;
  });
  const server = await startMailServer({ confirmAfter: confirmation });
  after(() => server.close());
  const clock = new VirtualClock(0);
  const { sender } = createSender({ mailHost: '127.0.0.1', mailPort: server.port }, null, clock);

  const first = sender.send(sampleNotification(), null);
  await server.next();
  clock.advance(20_000);
  const undelivered = [await first];
  const second = sender.send(sampleNotification({ mayBeRepeated: true }), ['ann@example.org']);
  clock.advance(20_000);
  undelivered.push(await second);
  release();
  const last = await sender.send(sampleNotification({ mayBeRepeated: true }), ['ann@example.org']);

  const failure = { receiver: 'ann@example.org', error: 'no answer within 20 s', mayHaveIt: true };
  assert.deepEqual(undelivered, [[failure], [failure]]);
  assert.deepEqual(last, []);
  assert.equal(server.mails.length, 1);
});

test('a permanent SMTP rejection is marked as final, and a temporary one is not', async () => {
  // https://www.rfc-editor.org/rfc/rfc5321#section-4.2.1: after 5yz the client should not repeat the request.
  const [unknownAddress, busyAddress] = ['gone@example.org', 'busy@example.org'];
  const server = await startMailServer({
    refuses: { [unknownAddress]: '550 no such user', [busyAddress]: '450 mailbox busy' },
  });
  after(() => server.close());
  const { sender } = createSender(
    { mailHost: '127.0.0.1', mailPort: server.port },
    { rules: [{ to: [unknownAddress, busyAddress, 'ann@example.org'] }] },
  );

  const undelivered = await sender.send(sampleNotification(), null);

  assert.deepEqual(
    undelivered.map(({ receiver, isFinal }) => [receiver, isFinal]),
    [
      [unknownAddress, true],
      [busyAddress, undefined],
    ],
  );
  assert.match(undelivered[0]?.error ?? '', /550 no such user/);
  assert.equal(server.mails.length, 1);
});

test('if STARTTLS fails, email is sent in plain text unless a password is configured', async () => {
  // https://www.rfc-editor.org/rfc/rfc3207#section-4
  const directory = await mkdtemp(join(tmpdir(), 'carillon-mail-'));
  after(() => rm(directory, { recursive: true }));
  await makeCertificates(directory, 'IP:127.0.0.1');
  const server = await startMailServer({ certificates: directory, isTlsBroken: true });
  after(() => server.close());
  const address = { mailHost: '127.0.0.1', mailPort: server.port };

  const undelivered = await createSender(address).sender.send(sampleNotification(), null);
  const [refusal] = await createSender({ ...address, mailUsername: 'me', mailPassword: 'secret' }).sender.send(
    sampleNotification(),
    null,
  );

  assert.deepEqual(undelivered, []);
  assert.match(refusal?.error ?? '', /454 TLS not available/);
  assert.deepEqual(
    server.mails.map(({ isEncrypted, login }) => [isEncrypted, login]),
    [[false, '']],
  );
});

test('implicit TLS works on any port', async () => {
  // https://www.rfc-editor.org/rfc/rfc8314#section-3.3 assigns port 465, but many servers use another port.
  const directory = await mkdtemp(join(tmpdir(), 'carillon-mail-'));
  after(() => rm(directory, { recursive: true }));
  await makeCertificates(directory, 'IP:127.0.0.1');
  const server = await startMailServer({ certificates: directory, isTlsFirst: true });
  after(() => server.close());
  const { sender } = createSender({ mailHost: '127.0.0.1', mailPort: server.port });

  const undelivered = await sender.send(sampleNotification(), null);

  assert.deepEqual(undelivered, []);
  assert.equal(server.mails[0]?.isEncrypted, true);
});

test("every email looks up its server with the system's resolver", async (context) => {
  const server = await startMailServer();
  after(() => server.close());
  let address = '127.0.0.1';
  context.mock.method(dns, 'lookup', (_name: string, _options: object, respond: () => void) =>
    process.nextTick(respond, null, [{ address, family: 4 }]),
  );
  for (const method of ['resolve4', 'resolve6'] as const)
    context.mock.method(dns.Resolver.prototype, method, (...args: readonly (() => void)[]) =>
      process.nextTick(args.at(-1) ?? assert.fail(), null, []),
    );
  const { sender } = createSender({ mailHost: 'relay.test', mailPort: server.port });

  const beforeMove = await sender.send(sampleNotification(), null);
  address = '127.0.0.2';
  const afterMove = await sender.send(sampleNotification(), null);

  assert.deepEqual([beforeMove, server.mails.length], [[], 1]);
  assert.match(JSON.stringify(afterMove), /ECONNREFUSED 127\.0\.0\.2/);
});

for (const mailFrom of [
  '"ops@example.org"',
  '<ops@example.org> Ops',
  'Ops <ops@example.org>',
  'jobs@prod <ops@example.org>',
])
  test(`the sender ${mailFrom} sends from its address`, async () => {
    const server = await startMailServer();
    after(() => server.close());
    const { sender } = createSender({ mailHost: '127.0.0.1', mailPort: server.port, mailFrom });

    assert.deepEqual(await sender.send(sampleNotification(), null), []);

    assert.equal((await server.next()).from, 'ops@example.org');
  });
