// The part of HTTP/2's header compression (RFC 7541) that a gRPC client without a dynamic table needs.

/** The Huffman code is canonical, so its symbols by code length define it. gRPC's headers are printable ASCII. */
const SYMBOLS: Readonly<Record<number, string>> = {
  5: "012aceiost",
  6: " %-./3456789=A_bdfghlmnpru",
  7: ":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz",
  8: "&*,;XZ",
  10: '!"()?',
  11: "'+|",
  12: "#>",
  13: "\0$@[]~",
  14: "^}",
  15: "<`{",
  19: "\\",
};
const PADDING_BITS_MAX = 7;
const HUFFMAN = 0x80;
const INDEXED = 0x80;
const LITERAL_TO_INDEX = 0x40;
const TABLE_SIZE = 0x20;

export type Headers = Readonly<Record<string, string>>;

/** Writes ASCII fields as uncompressed literals. */
export function encodeHeaders(headers: Headers): Buffer {
  const fields = Object.entries(headers).map(([name, value]) => `\0${withLength(name)}${withLength(value)}`);
  return Buffer.from(fields.join(""), "latin1");
}

function withLength(text: string): string {
  const bytes = [Math.min(text.length, 0x7f)];
  let rest = text.length - 0x7f;
  for (; rest > 0x7f; rest >>= 7) bytes.push(0x80 | (rest & 0x7f));
  if (rest >= 0) bytes.push(rest);
  return String.fromCharCode(...bytes) + text;
}

/** Omits fields whose name is in the static table, which has none of gRPC's own. Throws if the block is invalid. */
export function decodeHeaders(block: Buffer): Headers {
  let at = 0;
  const integer = (mask: number): number => {
    let value = block.readUInt8(at++) & mask;
    for (let hasMore = value === mask, scale = 1; hasMore; scale *= 0x80) {
      const byte = block.readUInt8(at++);
      value += (byte & 0x7f) * scale;
      hasMore = byte > 0x7f;
    }
    return value;
  };
  const string = (): string => {
    const isHuffman = block.readUInt8(at) >= HUFFMAN;
    const length = integer(0x7f);
    const bytes = block.subarray(at, (at += length));
    if (bytes.length !== length) throw new Error("a header is truncated");
    return isHuffman ? decodeHuffman(bytes) : bytes.toString("latin1");
  };
  const fields: [string, string][] = [];
  while (at < block.length) {
    const kind = block.readUInt8(at);
    if (kind >= INDEXED) integer(0x7f);
    else if (kind >= TABLE_SIZE && kind < LITERAL_TO_INDEX) integer(0x1f);
    else if (integer(kind >= LITERAL_TO_INDEX ? 0x3f : 0x0f) === 0) fields.push([string(), string()]);
    else string();
  }
  return Object.fromEntries(fields);
}

function decodeHuffman(bytes: Buffer): string {
  let text = "";
  let bits = 0;
  // The code so far, minus the first code of its length.
  let rank = 0;
  for (const byte of bytes)
    for (let shift = 7; shift >= 0; shift--) {
      rank = rank * 2 + ((byte >> shift) & 1);
      const symbols = SYMBOLS[++bits] ?? "";
      if (rank < symbols.length) {
        text += symbols.charAt(rank);
        bits = rank = 0;
      } else {
        rank -= symbols.length;
      }
    }
  if (bits > PADDING_BITS_MAX) throw new Error("a header is not printable ASCII");
  return text;
}
