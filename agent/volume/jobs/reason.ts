// The reason that a volume job reports for an error.

import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { errorData } from "../../../proto/base/errors.ts";
import { type Reason, because } from "../../../proto/base/reason.ts";

export function reasonOf(error: unknown): Reason {
  return errorData(error).reason ?? because(isDiskFull(error) ? "no-space" : "other");
}
