// When to open a stream again after it failed.

import type { Failure } from "../../api/protocol.ts";

const PERMANENT: readonly Failure["code"][] = ["PermissionDenied", "NotFound", "InvalidArgument"];

/** A denial is never retried, because each one is recorded in the audit log. */
export function isTemporary({ code }: Failure): boolean {
  return !PERMANENT.includes(code);
}

export function retryDelayMs(failures: number): number {
  return Math.min(5_000, 500 * 2 ** failures) * (1 + Math.random() / 2);
}
