// Reads CLOCK_BOOTTIME, which all processes share, which never jumps, and which counts a suspend.

import { check, libc } from "./ffi.ts";

const CLOCK_BOOTTIME = 7;
const clockGettime = libc<(clock: number, time: Buffer) => number>("int clock_gettime(int clock, void *time)");

export function bootTimeMs(): number {
  const time = Buffer.alloc(16);
  check(clockGettime(CLOCK_BOOTTIME, time), "reading the boot clock");
  return Number(time.readBigInt64LE(0) * 1_000n + time.readBigInt64LE(8) / 1_000_000n);
}
