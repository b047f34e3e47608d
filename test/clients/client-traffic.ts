/** Returns a function that turns one connection's data from a client into text, unmasking WebSocket frames. */
export function trafficDecoder(): (data: Buffer) => string {
  let isSocket = false;
  let rest = Buffer.alloc(0);
  return (data) => {
    if (!isSocket) {
      const text = data.toString('latin1');
      isSocket = /^upgrade: websocket\r$/im.test(text);
      return text;
    }
    // The upgrade was refused, and the connection carries another request. No frame starts with a capital letter.
    if (rest.length === 0 && /^[A-Z]/.test(data.toString('latin1', 0, 1))) return data.toString('latin1');
    rest = Buffer.concat([rest, data]);
    let text = '';
    for (let frame = readFrame(rest); frame !== null; frame = readFrame(rest)) {
      text += `${frame.text}\n`;
      rest = rest.subarray(frame.bytes);
    }
    return text;
  };
}

/** Returns null if the frame is incomplete. */
function readFrame(data: Buffer): { readonly text: string; readonly bytes: number } | null {
  const code = (data[1] ?? 0) & 0x7f;
  const maskAt = code < 126 ? 2 : code === 126 ? 4 : 10;
  if (data.length < maskAt) return null;
  const bytes = maskAt + 4 + (code < 126 ? code : code === 126 ? data.readUInt16BE(2) : data.readUInt32BE(6));
  if (data.length < bytes) return null;
  const payload = data.subarray(maskAt + 4, bytes).map((byte, index) => byte ^ (data[maskAt + (index % 4)] ?? 0));
  return { text: Buffer.from(payload).toString('latin1'), bytes };
}
