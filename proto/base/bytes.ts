// Splits bytes into chunks, and joins a stream's chunks.

/** The chunks share their memory with `bytes`. None is empty. */
export function* inChunks<T extends Uint8Array>(bytes: T, bytesMax: number): Generator<T, void, undefined> {
  for (let at = 0; at < bytes.length; at += bytesMax) yield bytes.subarray(at, at + bytesMax) as T;
}

/** Stops reading and returns undefined once the stream exceeds `bytesMax`. */
export async function readAtMost(stream: AsyncIterable<Uint8Array>, bytesMax: number): Promise<Buffer | undefined> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of stream) {
    length += chunk.length;
    if (length > bytesMax) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
