// The limits on the size of a stack, which the CLI and the managers both check.

import { invalid } from "../../base/errors.ts";

/** Per stack, counting services, networks, secrets and configs. */
const OBJECTS_MAX = 2_000;
const MIB_MAX = 64;

/** Throws InvalidArgument. Clients call it with the part that they have read, to fail before the rest of the work. */
export function checkStackSize({
  objects = 0,
  bytes = 0,
}: {
  readonly objects?: number;
  readonly bytes?: number;
}): void {
  if (objects <= OBJECTS_MAX && bytes <= MIB_MAX * 1_048_576) return;
  throw invalid(
    `a stack can have at most ${OBJECTS_MAX} services, networks, secrets and configs, and ${MIB_MAX} MiB in total: split it`,
  );
}
