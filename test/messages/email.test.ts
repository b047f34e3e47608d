import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { VirtualClock } from '../base/virtual-clock.ts';
import { makeCertificates } from '../helpers/certificates.ts';
import { contentOf, startMailServer } from '../helpers/mail-server.ts';
import { messengerOf } from './create-sender.ts';
import { sampleMessage } from './sample-notification.ts';

/** 127.0.0.1, in a form that does not count as an address of this machine. */
const ELSEWHERE = '::ffff:127.0.0.1';

test('a failed job tells its owner by mail, encrypted and with a login', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-mail-'));
  after(() => rm(directory, { recursive: true }));
  await makeCertificates(directory, `IP:${ELSEWHERE}`);
  const server = await startMailServer({ certificates: directory });
  after(() => server.close());
  process.env['SSL_CERT_FILE'] = join(directory, 'ca.crt');
  after(() => delete process.env['SSL_CERT_FILE']);
  const { sender } = messengerOf({
    mailHost: ELSEWHERE,
    mailPort: server.port,
    mailUsername: 'me',
    mailPassword: 'secret',
  });

  const undelivered = await sender.send(sampleMessage(), null);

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
      'Run now:       carillon job run backup --url https://jobs.example.org',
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

test('a certificate that nobody vouches for is good enough for a mail, but not for a password that leaves the machine', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-mail-'));
  after(() => rm(directory, { recursive: true }));
  await makeCertificates(directory, 'IP:127.0.0.1');
  const server = await startMailServer({ certificates: directory });
  after(() => server.close());
  const login = { mailUsername: 'me', mailPassword: 'secret' };
  const cases = [
    { mailHost: '127.0.0.1', isSent: true },
    { mailHost: '127.0.0.1', ...login, isSent: true },
    { mailHost: ELSEWHERE, isSent: true },
    { mailHost: ELSEWHERE, ...login, isSent: false },
  ];

  for (const { isSent, ...settings } of cases) {
    const before = server.mails.length;
    const { sender } = messengerOf({ ...settings, mailPort: server.port });

    const undelivered = await sender.send(sampleMessage(), null);

    assert.equal(server.mails.length - before, isSent ? 1 : 0, JSON.stringify(settings));
    if (isSent) assert.equal(server.mails.at(-1)?.isEncrypted, true);
    else assert.match(JSON.stringify(undelivered), /certificate/);
  }
});

test('what users type adds no header to a mail, and no order to a terminal', async () => {
  const server = await startMailServer();
  after(() => server.close());
  const { sender } = messengerOf({ mailHost: '127.0.0.1', mailPort: server.port });
  const { run } = sampleMessage();
  const output = '10%\r50%\r100%\n\u001b[31mred\u001b[0m\u0007 <b>[ok]</b>\n[done]\n';

  await sender.send(
    sampleMessage(
      { reason: 'bad\r\nBcc: eve@example.org', run: run && { ...run, output } },
      { displayName: 'x\nBcc: eve@example.org', ownerEmail: 'Ann <ann@example.org>\r\nBcc: eve' },
    ),
    null,
  );

  const mail = await server.next();
  assert.deepEqual(mail.to, ['ann@example.org']);
  assert.doesNotMatch(mail.text, /^Bcc:/m);
  assert.match(contentOf(mail, 'text/plain'), /\n100%\nred <b>\[ok\]<\/b>\n\[done\]\n/);
  const page = contentOf(mail, 'text/html');
  assert.match(page, /<pre>100%\nred &lt;b&gt;\[ok\]&lt;\/b&gt;\n\[done\]<\/pre>/);
  assert.match(page, /<td>x Bcc: eve@example\.org<\/td>/);
});

test('a mail is also a page for phones, which loads nothing and leads to the run', async () => {
  const server = await startMailServer();
  after(() => server.close());
  const { sender } = messengerOf({ mailHost: '127.0.0.1', mailPort: server.port });

  await sender.send(sampleMessage({}, { name: 'a "b" & <c>' }), null);

  const page = contentOf(await server.next(), 'text/html');
  const link = 'https://jobs.example.org/ui/jobs/a%20%22b%22%20%26%20%3Cc%3E/runs/r1';
  assert.match(page, /<h1>a &quot;b&quot; &amp; &lt;c&gt; failed: exit code 3<\/h1>/);
  assert.deepEqual(page.match(/(?:href|src|url\(|@import)\b[^>]*/g), [`href="${link}"`]);
  assert.match(page, /<meta name="viewport"/);
  assert.match(page, /prefers-color-scheme: dark/);
});

test('a mail with the text of an operator has no other', async () => {
  const server = await startMailServer();
  after(() => server.close());
  const { sender } = messengerOf({
    mailHost: '127.0.0.1',
    mailPort: server.port,
    mailPayload: '{{.JobName}} {{.Success}}',
  });

  await sender.send(sampleMessage(), null);

  const { text } = await server.next();
  assert.match(text, /^Content-Type: text\/plain/m);
  assert.match(text, /\n\nbackup false\n$/);
});

test('a server that takes a mail slowly gets one copy', async () => {
  // https://www.rfc-editor.org/rfc/rfc5321#section-4.5.3.2.6: ten minutes after the end of the data.
  let release = (): void => {};
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  const server = await startMailServer({ answersAfter: held });
  after(() => server.close());
  const clock = new VirtualClock(0);
  const { sender } = messengerOf({ mailHost: '127.0.0.1', mailPort: server.port }, null, clock);

  const first = sender.send(sampleMessage(), null);
  await server.next();
  clock.advance(20_000);
  const undelivered = [await first];
  const second = sender.send(sampleMessage({ mayBeRepeated: true }), ['ann@example.org']);
  clock.advance(20_000);
  undelivered.push(await second);
  release();
  const last = await sender.send(sampleMessage({ mayBeRepeated: true }), ['ann@example.org']);

  const failure = { receiver: 'ann@example.org', error: 'no answer within 20 s', mayHaveIt: true };
  assert.deepEqual(undelivered, [[failure], [failure]]);
  assert.deepEqual(last, []);
  assert.equal(server.mails.length, 1);
});

test('an address that the mail server refuses for good is named as such', async () => {
  // https://www.rfc-editor.org/rfc/rfc5321#section-4.2.1: after 5yz the client should not repeat the request.
  const [gone, busy] = ['gone@example.org', 'busy@example.org'];
  const server = await startMailServer({ refuses: { [gone]: '550 no such user', [busy]: '450 mailbox busy' } });
  after(() => server.close());
  const { sender } = messengerOf(
    { mailHost: '127.0.0.1', mailPort: server.port },
    { rules: [{ to: [gone, busy, 'ann@example.org'] }] },
  );

  const undelivered = await sender.send(sampleMessage(), null);

  assert.deepEqual(
    undelivered.map(({ receiver, isFinal }) => [receiver, isFinal]),
    [
      [gone, true],
      [busy, undefined],
    ],
  );
  assert.match(undelivered[0]?.error ?? '', /550 no such user/);
  assert.equal(server.mails.length, 1);
});

test('a server that offers TLS and has none still gets mails, but no password', async () => {
  // https://www.rfc-editor.org/rfc/rfc3207#section-4
  const directory = await mkdtemp(join(tmpdir(), 'carillon-mail-'));
  after(() => rm(directory, { recursive: true }));
  await makeCertificates(directory, 'IP:127.0.0.1');
  const server = await startMailServer({ certificates: directory, isTlsBroken: true });
  after(() => server.close());
  const address = { mailHost: '127.0.0.1', mailPort: server.port };

  const undelivered = await messengerOf(address).sender.send(sampleMessage(), null);
  const [refusal] = await messengerOf({ ...address, mailUsername: 'me', mailPassword: 'secret' }).sender.send(
    sampleMessage(),
    null,
  );

  assert.deepEqual(undelivered, []);
  assert.match(refusal?.error ?? '', /454 TLS not available/);
  assert.deepEqual(
    server.mails.map(({ isEncrypted, login }) => [isEncrypted, login]),
    [[false, '']],
  );
});

test('TLS from the first byte works on any port', async () => {
  // https://www.rfc-editor.org/rfc/rfc8314#section-3.3 gives port 465 to it; many servers have it elsewhere.
  const directory = await mkdtemp(join(tmpdir(), 'carillon-mail-'));
  after(() => rm(directory, { recursive: true }));
  await makeCertificates(directory, 'IP:127.0.0.1');
  const server = await startMailServer({ certificates: directory, isTlsFirst: true });
  after(() => server.close());
  const { sender } = messengerOf({ mailHost: '127.0.0.1', mailPort: server.port });

  const undelivered = await sender.send(sampleMessage(), null);

  assert.deepEqual(undelivered, []);
  assert.equal(server.mails[0]?.isEncrypted, true);
});
