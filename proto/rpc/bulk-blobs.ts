// The Blobs service with a hand-written chunk encoder. The generated one copies each chunk three times, which is half
// the cost of serving a blob.

import { BlobsService, type BlobChunk } from "../gen/blobs.ts";

/** The protobuf tag of field 1, length-delimited. */
const DATA_TAG = 0x0a;
const LENGTH_BYTES_MAX = 5;

export const BULK_BLOBS: BlobsService = {
  ...BlobsService,
  read: { ...BlobsService.read, responseSerialize: (chunk) => encodeChunk(chunk) },
};

function encodeChunk(chunk: BlobChunk): Buffer {
  const { data, mediaType } = chunk;
  if (mediaType !== "" || data.length === 0) return BlobsService.read.responseSerialize(chunk);
  return encodeData([data]);
}

/** Encodes a message whose only field is number 1, with these bytes. */
export function encodeData(parts: readonly Uint8Array[]): Buffer {
  let rest = parts.reduce((sum, { length }) => sum + length, 0);
  const message = Buffer.allocUnsafe(1 + LENGTH_BYTES_MAX + rest);
  let at = message.writeUInt8(DATA_TAG, 0);
  for (; rest > 0x7f; rest >>>= 7) at = message.writeUInt8((rest & 0x7f) | 0x80, at);
  at = message.writeUInt8(rest, at);
  for (const part of parts) {
    message.set(part, at);
    at += part.length;
  }
  return message.subarray(0, at);
}
