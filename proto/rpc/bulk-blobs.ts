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
  const message = Buffer.allocUnsafe(1 + LENGTH_BYTES_MAX + data.length);
  let at = message.writeUInt8(DATA_TAG, 0);
  let rest = data.length;
  for (; rest > 0x7f; rest >>>= 7) at = message.writeUInt8((rest & 0x7f) | 0x80, at);
  at = message.writeUInt8(rest, at);
  message.set(data, at);
  return message.subarray(0, at + data.length);
}
