// What the source sends in one pass, before rsync takes over the connection: an offer, the manifest, an empty frame and
// the volume's size. Each frame is a 32-bit length and that many bytes. The target trusts none of it.

import type { Readable, Writable } from "node:stream";
import { inChunks } from "../../../proto/base/bytes.ts";
import { type SwarmError, preconditionError, unavailable } from "../../../proto/base/errors.ts";
import { isStringRecord } from "../../../proto/base/json.ts";
import type { TreeSize } from "./mirror.ts";

/** It has no driver options, because they could mount any path of the target's host. */
export interface Offer {
  readonly labels: Readonly<Record<string, string>>;
  readonly createdAtMs: number;
  readonly lineage: string;
  readonly bootId: string;
  /** See carried-list.ts. It is part of the offer, because 0.4.0 ignores a field but not a frame. */
  readonly imageFiles?: string | undefined;
}

const FRAME_BYTES_MAX = 1024 ** 2;
/** About 40 million files. */
const MANIFEST_BYTES_MAX = 4 * 1024 ** 3;
const ID_CHARS_MAX = 128;

export function sendFrame(pipe: Writable, bytes: Buffer): Promise<void> {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(bytes.length);
  return new Promise((resolve, reject) => {
    const onClose = (): void => reject(pipe.errored ?? closed());
    pipe.once("close", onClose).write(Buffer.concat([length, bytes]), (error) => {
      pipe.off("close", onClose);
      if (error === undefined || error === null) resolve();
      else onClose();
    });
  });
}

export function sendMessage(pipe: Writable, message: Offer | TreeSize): Promise<void> {
  return sendFrame(pipe, Buffer.from(JSON.stringify(message)));
}

/** Leaves out a list of files that does not fit. */
export function sendOffer(pipe: Writable, offer: Offer): Promise<void> {
  const fits = Buffer.byteLength(JSON.stringify(offer)) <= FRAME_BYTES_MAX;
  return sendMessage(pipe, fits ? offer : { ...offer, imageFiles: undefined });
}

export async function sendManifest(pipe: Writable, manifest: AsyncIterable<Buffer>): Promise<void> {
  for await (const chunk of manifest) for (const part of inChunks(chunk, FRAME_BYTES_MAX)) await sendFrame(pipe, part);
  await sendFrame(pipe, Buffer.alloc(0));
}

export async function readOffer(pipe: Readable): Promise<Offer> {
  const { bootId, createdAtMs, imageFiles, labels, lineage } = await readMessage(pipe);
  if (!isId(bootId) || !isId(lineage) || !isCount(createdAtMs) || !isStringRecord(labels))
    throw invalidMessage("record");
  return { bootId, createdAtMs, labels, lineage, ...(typeof imageFiles === "string" && { imageFiles }) };
}

export async function* readManifest(pipe: Readable): AsyncGenerator<Buffer, void, undefined> {
  let bytes = 0;
  for (let frame = await readFrame(pipe); frame.length > 0; frame = await readFrame(pipe)) {
    bytes += frame.length;
    if (bytes > MANIFEST_BYTES_MAX)
      throw preconditionError("the volume has too many files for rsync; use a volume with a size");
    yield frame;
  }
}

export async function readSize(pipe: Readable): Promise<TreeSize> {
  const { allocatedBytes, bytes, entries, sparseFiles } = await readMessage(pipe);
  if (!isCount(allocatedBytes) || !isCount(bytes) || !isCount(entries) || !isCount(sparseFiles))
    throw invalidMessage("size");
  return { allocatedBytes, bytes, entries, sparseFiles };
}

async function readMessage(pipe: Readable): Promise<Readonly<Record<string, unknown>>> {
  const text = (await readFrame(pipe)).toString();
  try {
    return { ...(JSON.parse(text) as object) };
  } catch {
    throw invalidMessage("message");
  }
}

export async function readFrame(pipe: Readable): Promise<Buffer> {
  const length = (await readBytes(pipe, 4)).readUInt32BE();
  if (length > FRAME_BYTES_MAX) throw invalidMessage("frame");
  return length === 0 ? Buffer.alloc(0) : readBytes(pipe, length);
}

/** Leaves the following bytes in the stream. */
async function readBytes(pipe: Readable, count: number): Promise<Buffer> {
  const parts: Buffer[] = [];
  for (let missing = count; missing > 0;) {
    if (pipe.destroyed || pipe.readableEnded) throw pipe.errored ?? closed();
    const part = pipe.read(Math.min(missing, pipe.readableLength)) as Buffer | null;
    if (part === null) await nextEvent(pipe);
    else parts.push(part);
    missing -= part?.length ?? 0;
  }
  return Buffer.concat(parts);
}

function nextEvent(pipe: Readable): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      pipe.off("readable", done).off("end", done).off("close", done);
      resolve();
    };
    pipe.on("readable", done).on("end", done).on("close", done);
  });
}

function isId(value: unknown): value is string {
  return typeof value === "string" && value.length <= ID_CHARS_MAX;
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

function invalidMessage(what: string): SwarmError {
  return preconditionError(`the source node sent an invalid ${what}; check that it is up to date`);
}

function closed(): SwarmError {
  return unavailable("the connection between the nodes closed during the copy");
}
