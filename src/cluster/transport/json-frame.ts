/** Encodes plain-data messages between nodes as a version byte and JSON. A top-level `bytes` field may be binary. */

const VERSION = 1;

export function encodeFrame(message: { readonly type: string; readonly bytes?: Uint8Array }): Uint8Array {
  const { bytes } = message;
  const plain = bytes === undefined ? message : { ...message, bytes: Buffer.from(bytes).toString('base64') };
  return Buffer.concat([Buffer.from([VERSION]), Buffer.from(JSON.stringify(plain), 'utf8')]);
}

/** Returns undefined for a wrong version or invalid JSON. The shape is not validated: the sender is a cluster node. */
export function decodeFrame(body: Uint8Array): unknown {
  if (body[0] !== VERSION) return undefined;
  const buffer = Buffer.from(body.buffer, body.byteOffset + 1, body.byteLength - 1);
  try {
    const message = JSON.parse(buffer.toString('utf8')) as { bytes?: unknown } | null;
    if (typeof message?.bytes === 'string') message.bytes = new Uint8Array(Buffer.from(message.bytes, 'base64'));
    return message;
  } catch {
    // Treat a corrupted frame as lost.
    return undefined;
  }
}
