// Reads the server name from a TLS ClientHello (RFC 8446, sections 4.1.2 and 5.1, and RFC 6066, section 3) without
// consuming it. The name only selects a TLS server. It proves nothing.
// read-tls-client-hello fails our test of a ClientHello that spans several records, so this is written by hand.

import type { Socket } from "node:net";

const HELLO_BYTES_MAX = 16_384;
const RECORDS_MAX = 16;
const HANDSHAKE_RECORD = 22;
const CLIENT_HELLO = 1;
const SERVER_NAME_EXTENSION = 0;
/** The message header, the version and the random value. */
const FIXED_BYTES = 4 + 2 + 32;

/** Resolves with "" if there is no name, and with undefined if the connection ends first. */
export function peekServerName(socket: Socket): Promise<string | undefined> {
  return new Promise((resolve) => {
    let bytes = Buffer.alloc(0);
    const settle = (name?: string): void => {
      socket.off("readable", read).off("end", fail).off("close", fail);
      resolve(name);
    };
    const fail = (): void => settle();
    const read = (): void => {
      const piece = socket.read(socket.readableLength) as Buffer | null;
      if (piece === null) return;
      bytes = Buffer.concat([bytes, piece]);
      const name = serverNameOf(bytes);
      if (name === undefined) return;
      socket.unshift(bytes);
      settle(name);
    };
    socket.on("readable", read).on("end", fail).on("close", fail);
  });
}

/** Undefined if more bytes are needed. Empty if the bytes have no name, are not a ClientHello, or exceed the limits. */
export function serverNameOf(bytes: Buffer): string | undefined {
  let message = Buffer.alloc(0);
  for (let at = 0, records = 0; records < RECORDS_MAX; records++) {
    if (bytes.length > at && bytes[at] !== HANDSHAKE_RECORD) return "";
    if (bytes.length < at + 5) return undefined;
    const end = at + 5 + bytes.readUInt16BE(at + 3);
    if (end > HELLO_BYTES_MAX) return "";
    if (bytes.length < end) return undefined;
    message = Buffer.concat([message, bytes.subarray(at + 5, end)]);
    if (message.length >= 4 && message.length >= 4 + message.readUIntBE(1, 3)) return nameIn(message);
    at = end;
  }
  return "";
}

function nameIn(hello: Buffer): string {
  if (hello[0] !== CLIENT_HELLO) return "";
  const [, afterSession] = vector(hello.subarray(FIXED_BYTES), 1);
  const [, afterCiphers] = vector(afterSession, 2);
  const [, afterCompression] = vector(afterCiphers, 1);
  let [extensions] = vector(afterCompression, 2);
  while (extensions.length >= 4) {
    const [data, rest] = vector(extensions.subarray(2), 2);
    if (extensions.readUInt16BE(0) === SERVER_NAME_EXTENSION) {
      const [names] = vector(data, 2);
      // The list has one entry: a type byte and the host name.
      return vector(names.subarray(1), 2)[0].toString("latin1");
    }
    extensions = rest;
  }
  return "";
}

/** Splits off a length-prefixed value. Both parts are empty if it is truncated. */
function vector(bytes: Buffer, lengthBytes: number): readonly [value: Buffer, rest: Buffer] {
  const end = bytes.length < lengthBytes ? Infinity : lengthBytes + bytes.readUIntBE(0, lengthBytes);
  if (end > bytes.length) return [Buffer.alloc(0), Buffer.alloc(0)];
  return [bytes.subarray(lengthBytes, end), bytes.subarray(end)];
}
