// Tells which volumes rsync can copy: named directories on the node's own disk.

import { preconditionError } from "../../../proto/base/errors.ts";
import { ANONYMOUS_LABEL } from "../../../proto/model/volume/volume.ts";
import type { VolumeRecord } from "../record.ts";

export function checkPlain({ driver, labels, name, options }: Omit<VolumeRecord, "containerId">): void {
  const reject = (reason: string): never => {
    throw preconditionError(`cannot copy volume ${name}: ${reason}`);
  };
  if (driver !== undefined) reject(`the plugin ${driver} stores its data`);
  if (Object.hasOwn(options, "device")) reject("it is a mounted file system, whose data is stored elsewhere");
  if (Object.keys(options).length > 0) reject("it has driver options, so it is not a plain directory");
  if (Object.hasOwn(labels, ANONYMOUS_LABEL)) reject("it is anonymous; use a named volume");
}
