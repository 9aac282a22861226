// Checks a new container's MaskedPaths and ReadonlyPaths. It gets the default lists, or none if both are empty.

import { MASKED_PATHS, READ_ONLY_PATHS } from "../../../../agent/index.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { MachineOptions } from "../../../../proto/gen/containers.ts";
import type { Fields } from "../../../docker/json/fields.ts";

/** Docker's default list has these on hosts that have the files, and the node masks them there too. */
const HOST_SPECIFIC = /^\/sys\/devices\/system\/cpu\/cpu\d+\/thermal_throttle$/;

/** Returns the warnings. Throws InvalidArgument if a listed path would not be protected. */
export function checkProtectedPaths(host: Fields, { unmasked }: Pick<MachineOptions, "unmasked">): WarningText[] {
  if (unmasked) return [];
  return Object.entries({ MaskedPaths: MASKED_PATHS, ReadonlyPaths: READ_ONLY_PATHS }).flatMap(([key, usual]) => {
    const listed = host.strings(key);
    const covering = [...usual, ...MASKED_PATHS];
    const exposed = listed.find(
      (path) => !HOST_SPECIFIC.test(path) && !covering.some((each) => `${path}/`.startsWith(`${each}/`)),
    );
    if (exposed !== undefined)
      throw host.invalid(key, `only the default paths are supported: remove ${exposed}, or cover it with a mount`);
    return host.has(key) && usual.some((path) => !listed.includes(path))
      ? asWarning("default-paths-kept", `${key} keeps its default paths, unless both lists of paths are empty`)
      : [];
  });
}
