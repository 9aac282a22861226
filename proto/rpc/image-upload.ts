// Streams a tar archive to LoadImage or ImportImage: a header, then chunks that each fit in a message.

import { inChunks } from "../base/bytes.ts";
import type { ImageUpload, ImageUploadHeader } from "../gen/local.ts";

export const CHUNK_BYTES = 262_144;

export async function* imageUpload(
  header: ImageUploadHeader,
  archive: AsyncIterable<Uint8Array>,
): AsyncGenerator<ImageUpload> {
  yield { part: { $case: "header", value: header } };
  for await (const bytes of archive)
    for (const chunk of inChunks(bytes, CHUNK_BYTES)) yield { part: { $case: "chunk", value: chunk } };
}
