// Rejects a manager that is older than the preceding release, before this node joins or registers with it.

import type { GetRootCaCertificateResponse } from "../../proto/gen/ca.ts";
import { UNSUPPORTED_RELEASE, checkSupported } from "../../proto/model/supported.ts";

/** Managers do not tell nodes their version, but `hasLeader` is present from 0.4.0 on. Throws FailedPrecondition. */
export function checkManagerRelease(address: string, { hasLeader }: GetRootCaCertificateResponse): void {
  if (hasLeader === undefined) checkSupported(`the manager at ${address}`, UNSUPPORTED_RELEASE);
}
