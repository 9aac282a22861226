// SHA-256 in hexadecimal, also for the layers that cannot import node:crypto.

import { createHash } from "node:crypto";

export function sha256Hex(content: string | Uint8Array): string {
  return createHash("sha256").update(content).digest("hex");
}
