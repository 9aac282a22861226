// Rejects a deploy whose single-copy volumes cannot have one copy, because the data is on several nodes already.

import { preconditionError } from "../../../proto/base/errors.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { isSingleCopy } from "../../../proto/model/volume/storage.ts";
import { isAdmitted } from "../../volumes/admission.ts";
import { whyBlocked } from "../../volumes/epochs/blocked.ts";
import { nodesOf } from "../../volumes/obstacle.ts";
import { homedMounts } from "../../volumes/uses.ts";
import { earlierVolumeMounts } from "../services/mounts.ts";
import { isHomeInUse } from "../../volumes/copies.ts";
import type { Draft } from "./draft.ts";

/** Call this after all steps are simulated. Throws FailedPrecondition. */
export function checkSingleCopies(draft: Draft, service: NormalizedService): void {
  const { real } = draft;
  const { spec } = service;
  const before = real.services.get(service.id);
  const mounts = spec.task.container.mounts.filter((mount) => isSingleCopy(spec, mount));
  if (before === undefined || before.spec === spec) return;
  for (const mount of mounts) {
    const earlier = earlierVolumeMounts(mount, before.spec);
    if (earlier.every((each) => isSingleCopy(before.spec, each) || each.readOnly)) continue;
    const hadHome = homedMounts(before).some((each) => earlier.includes(each));
    const copies = real.volumes
      .byName(mount.source)
      .filter((copy) => copy.hasData && !copy.stale && !copy.shared && whyBlocked(real, copy) === undefined)
      .filter((copy) => isAdmitted(real, before, copy) && (!hadHome || isHomeInUse(real, copy)));
    if (copies.length > 1)
      throw preconditionError(
        `volume ${mount.source} has separate copies on ${nodesOf(real, copies)}, and "tsswarm up" would use only one: run "tsswarm down" and remove the others with "tsswarm volume rm" on their nodes, or keep using "tsswarm stack deploy"`,
      );
  }
}
