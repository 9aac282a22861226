// Stores a week of per-minute stats in a fixed-size ring file. Each slot holds a checksum, a length and a Figures
// message. Slots are independent and never synced, so a torn write loses only that minute.

import { constants } from "node:fs";
import { mkdir, open } from "node:fs/promises";
import { dirname, join } from "node:path";
import { crc32 } from "node:zlib";
import { unlessMissing } from "../../../proto/base/disk.ts";
import { Figures } from "../../../proto/gen/figures.ts";
import { MINUTE_MS, busiestServices } from "../../../proto/model/monitoring/stats.ts";

/** A little over seven days. */
const SLOTS = 10_240;
const SLOT_BYTES = 8_192;
const HEAD_BYTES = 8;
const SLOTS_A_READ = 64;
export const RETENTION_MS: number = SLOTS * MINUTE_MS;

export class MinuteFile {
  readonly path: string;

  constructor(dir: string) {
    // The number is the format version.
    this.path = join(dir, "figures-1");
  }

  async write(minute: Figures): Promise<void> {
    const body = fitting(minute);
    const slot = Buffer.concat([Buffer.alloc(HEAD_BYTES), body]);
    slot.writeUInt32LE(crc32(body), 0);
    slot.writeUInt32LE(body.length, 4);
    await mkdir(dirname(this.path), { recursive: true, mode: 0o700 });
    await using file = await open(this.path, constants.O_WRONLY | constants.O_CREAT, 0o600);
    const position = slotOf(minute.atMs) * SLOT_BYTES;
    for (let done = 0; done < slot.length;)
      done += (await file.write(slot, done, slot.length - done, position + done)).bytesWritten;
  }

  /** Yields the stored minutes in order. The range must be aligned to minutes, and excludes its end. */
  async *read(
    { sinceMs, untilMs }: Readonly<Record<"sinceMs" | "untilMs", number>>,
    signal: AbortSignal,
  ): AsyncGenerator<Figures, void, undefined> {
    const file = await open(this.path).catch(unlessMissing);
    if (file === undefined) return;
    try {
      const bytes = Buffer.alloc(SLOTS_A_READ * SLOT_BYTES);
      for (let atMs = Math.max(0, sinceMs, untilMs - RETENTION_MS); atMs < untilMs;) {
        signal.throwIfAborted();
        const length = Math.min(SLOTS_A_READ, SLOTS - slotOf(atMs), (untilMs - atMs) / MINUTE_MS) * SLOT_BYTES;
        bytes.fill(0, (await file.read(bytes, 0, length, slotOf(atMs) * SLOT_BYTES)).bytesRead);
        for (let from = 0; from < length; from += SLOT_BYTES, atMs += MINUTE_MS) {
          const minute = decode(bytes.subarray(from, from + SLOT_BYTES));
          if (minute?.atMs === atMs) yield minute;
        }
      }
    } finally {
      await file.close();
    }
  }
}

function slotOf(atMs: number): number {
  return (atMs / MINUTE_MS) % SLOTS;
}

function fitting(minute: Figures): Uint8Array {
  const room = SLOT_BYTES - HEAD_BYTES;
  for (let max = minute.services.length; ;) {
    const body = Figures.encode({ ...minute, services: busiestServices(minute.services, max) }).finish();
    if (body.length <= room) return body;
    max = Math.floor((max * room) / body.length);
  }
}

function decode(slot: Buffer): Figures | undefined {
  const body = slot.subarray(HEAD_BYTES, HEAD_BYTES + slot.readUInt32LE(4));
  return body.length > 0 && crc32(body) === slot.readUInt32LE(0) ? Figures.decode(body) : undefined;
}
