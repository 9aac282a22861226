// Computes a container's capabilities as OCI names ("CAP_CHOWN") and maps them to the kernel's bit numbers.

import { CAPABILITIES, DEFAULT_CAPABILITIES, capabilityName } from "../../proto/base/capabilities.ts";
import { invalid } from "../../proto/base/errors.ts";

export { DEFAULT_CAPABILITIES };

/**
 * Returns the capabilities in bit order, using Docker's rules. Adding "ALL" gives all but the dropped ones, and
 * dropping "ALL" gives only the added ones. Otherwise drops and then adds apply to the default set. Throws
 * InvalidArgument.
 */
export function containerCapabilities({
  add,
  drop,
}: {
  readonly add: readonly string[];
  readonly drop: readonly string[];
}): readonly string[] {
  const added = new Set(add.map(known));
  const dropped = new Set(drop.map(known));
  const isHeld = (name: string): boolean => {
    if (added.has("ALL")) return !dropped.has(name);
    if (added.has(name)) return true;
    return !dropped.has("ALL") && !dropped.has(name) && DEFAULT_CAPABILITIES.includes(`CAP_${name}`);
  };
  return CAPABILITIES.filter(isHeld).map((name) => `CAP_${name}`);
}

/** Returns a capability's bit number, such as 0 for CAP_CHOWN. Throws InvalidArgument for unknown names and "ALL". */
export function capabilityBit(text: string): number {
  const bit = CAPABILITIES.indexOf(known(text));
  if (bit < 0) throw invalid("ALL is not a single capability");
  return bit;
}

function known(text: string): string {
  const name = capabilityName(text);
  if (name !== null) return name;
  throw invalid(
    `unknown capability ${JSON.stringify(text.slice(0, 40))}: must be one of ALL, ${CAPABILITIES.join(", ")}`,
  );
}
