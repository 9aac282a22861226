// Rejects a deploy whose single-copy volumes cannot have one copy: the data is on several nodes already, or no node
// suits all the services that must run together.

import { preconditionError } from "../../../proto/base/errors.ts";
import { shortList } from "../../../proto/base/text.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { isSingleCopy } from "../../../proto/model/volume/storage.ts";
import { isAdmitted } from "../../volumes/admission.ts";
import { whyBlocked } from "../../volumes/epochs/blocked.ts";
import { linkedSlots } from "../../volumes/links/group.ts";
import { nodesOf } from "../../volumes/obstacle.ts";
import { homedMounts } from "../../volumes/uses.ts";
import { earlierVolumeMounts } from "../services/mounts.ts";
import { isHomeInUse } from "../../volumes/copies.ts";
import type { Draft } from "./draft.ts";
import { belongsTo } from "./members.ts";

const NAMED_MAX = 5;

/** Call this after all steps are simulated. Throws FailedPrecondition. */
export function checkSingleCopies(draft: Draft, service: NormalizedService): void {
  const { real } = draft;
  const { spec } = service;
  const before = real.services.get(service.id);
  const mounts = spec.task.container.mounts.filter((mount) => isSingleCopy(spec, mount));
  if (before?.spec === spec || mounts.length + spec.task.placement.follows.length === 0) return;
  checkCommonNode(draft, service);
  if (before === undefined) return;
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

function checkCommonNode({ stack, view }: Draft, first: NormalizedService): void {
  const nodes = view.nodes.all();
  // A service that no node suits waits for one, whatever its links.
  const specs = [...new Set(linkedSlots(view, { service: first, slot: 1 }).map(({ service }) => service.spec))].filter(
    (spec) =>
      belongsTo(spec, stack) && new Set(nodes.map((node) => meetsPlacement(node, spec.task.placement))).size > 1,
  );
  if (specs.length < 2 || nodes.some((node) => specs.every(({ task }) => meetsPlacement(node, task.placement)))) return;
  const names = shortList(specs.map(({ name }) => name).sort(), NAMED_MAX);
  throw preconditionError(
    `services ${names} are linked by volumes or a network mode, but no node meets all their constraints and platforms: make those compatible, or give the services separate volumes`,
  );
}
