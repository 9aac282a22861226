// The rules for the risks of `doctor --cluster` that managers and clients share.

import { type Risk, Risk_Severity } from "../../gen/readiness.ts";

/** Checking a large cluster with unresponsive nodes takes this long at most. */
export const CHECK_CLUSTER_TIMEOUT_MS = 180_000;

export const SEVERITY_NAMES: Readonly<Record<Risk_Severity, "error" | "unknown" | "warning">> = {
  [Risk_Severity.ERROR]: "error",
  [Risk_Severity.UNKNOWN]: "unknown",
  [Risk_Severity.WARNING]: "warning",
};

export function blocksUpgrade({ accepted, severity }: Risk): boolean {
  return !accepted && severity !== Risk_Severity.WARNING;
}
