// Rejects a bind with shared propagation whose source is not on a shared mount, as Docker does. The kernel accepts it,
// but what the container mounts never reaches the host, whose programs then write to the directory beneath.

import { preconditionError } from "../../proto/base/errors.ts";
import { shellWord } from "../../proto/base/shell.ts";
import { type Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { mountAt, readHostMounts } from "../volume/host-mounts.ts";
import { resolveHostPath } from "../volume/host-storage.ts";

export async function checkSharedBinds(mounts: readonly Mount[]): Promise<void> {
  const binds = mounts.filter(
    ({ bindPropagation, type }) => type === Mount_Type.BIND && /^r?shared$/.test(bindPropagation),
  );
  if (binds.length === 0) return;
  const host = await readHostMounts();
  for (const { bindPropagation, source } of binds) {
    // A missing source is created or rejected later.
    const resolved = await resolveHostPath(source, host).catch(() => undefined);
    const mount = mountAt(resolved?.path ?? source, host);
    if (mount?.isShared === false)
      throw preconditionError(
        `bind mount of ${source} cannot be ${bindPropagation}, because ${mount.dir} is not a shared mount: ` +
          `run "mount --make-rshared ${shellWord(mount.dir)}" on the node, or remove the propagation`,
      );
  }
}
