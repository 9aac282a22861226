// Encodes and decodes the frames on a shim's socket: `u32 length | u8 type | u32 stream | payload`. The format is
// defined in native/shim/frames.h.

import { SwarmError } from "../../proto/base/errors.ts";

export const FRAME = {
  STATE: 1,
  START: 2,
  KILL: 3,
  ATTACH: 4,
  STDIN: 5,
  STDIN_CLOSE: 6,
  RESIZE: 7,
  EXEC: 8,
  EXIT: 9,
  OUTPUT: 10,
  OOM: 11,
  SHUTDOWN: 12,
} as const;

/** The maximum payload of a stdin frame, in bytes. */
export const FRAME_STDIN_MAX: number = 64 * 1024;

const HEAD = 9;
const LENGTH_MAX = 8 * 1024 * 1024;

export interface Frame {
  readonly type: number;
  readonly stream: number;
  readonly payload: Buffer;
}

export function encodeFrame(type: number, payload: Uint8Array = new Uint8Array()): Buffer {
  const frame = Buffer.alloc(HEAD + payload.length);
  frame.writeUInt32LE(HEAD - 4 + payload.length, 0);
  frame.writeUInt8(type, 4);
  frame.set(payload, HEAD);
  return frame;
}

/** Encodes the payload of a RESIZE frame. */
export function encodeSize(size: { readonly columns: number; readonly rows: number }): Buffer {
  const payload = Buffer.alloc(4);
  payload.writeUInt16LE(size.rows & 0xffff, 0);
  payload.writeUInt16LE(size.columns & 0xffff, 2);
  return payload;
}

/** Reassembles frames from socket reads. */
export class FrameReader {
  #pieces: Buffer[] = [];
  #length = 0;

  /** Returns the frames that `piece` completes. Throws Internal for an invalid frame. */
  take(piece: Buffer): Frame[] {
    this.#pieces.push(piece);
    this.#length += piece.length;
    const frames: Frame[] = [];
    for (let wanted = this.#wanted(); wanted !== undefined && this.#length >= wanted; wanted = this.#wanted()) {
      const all = this.#joined();
      frames.push({ type: all.readUInt8(4), stream: all.readUInt32LE(5), payload: all.subarray(HEAD, wanted) });
      this.#pieces = all.length > wanted ? [all.subarray(wanted)] : [];
      this.#length = all.length - wanted;
    }
    return frames;
  }

  /** The current frame's total length, or undefined until its header has arrived. */
  #wanted(): number | undefined {
    if (this.#length < HEAD) return undefined;
    const first = this.#pieces[0];
    const head = first !== undefined && first.length >= HEAD ? first : this.#joined();
    const length = head.readUInt32LE(0);
    if (length < HEAD - 4 || length > LENGTH_MAX)
      throw new SwarmError("Internal", "invalid frame from the container's shim");
    return length + 4;
  }

  #joined(): Buffer {
    const first = this.#pieces[0];
    if (this.#pieces.length === 1 && first !== undefined) return first;
    const all = Buffer.concat(this.#pieces);
    this.#pieces = [all];
    return all;
  }
}
