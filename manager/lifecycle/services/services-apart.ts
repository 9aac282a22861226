// Rejects a change that gives two services separate copies of one volume, because neither would see the other's files.

import { equalValues } from "../../../proto/base/equal.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { repositoryOfImage } from "../../../proto/model/image/reference.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { type Separation, separationsOf } from "../../mechanisms/volumes/apart.ts";
import { storedHomeOf } from "../../mechanisms/volumes/requirements.ts";
import type { ServiceStates } from "./service-states.ts";

/**
 * Throws FailedPrecondition. Services that already had separate copies are not rejected, so they can still be changed.
 */
export function checkNotApart({ after: { service, view }, before }: ServiceStates): void {
  const hasChosenCopies = ({ name, other }: Separation): boolean =>
    [service, other].every((each) => storedHomeOf(view, each, name) !== undefined);
  const found = separationsOf(view, service).filter((each) => !hasChosenCopies(each) && !arePeers(service, each));
  const had = found.length === 0 || before.service === undefined ? [] : separationsOf(before.view, before.service);
  const added = found.find(({ name, other }) => !had.some((each) => each.name === name && each.other.id === other.id));
  if (added === undefined) return;
  const { name, labels } = service.spec;
  const declare =
    STACK_LABEL in labels
      ? `list ${added.mount.target} under x-tsswarm.per_node_volumes`
      : "add per-node to the mount's options";
  throw preconditionError(
    `services ${name} and ${added.other.spec.name} would mount volume ${added.name} on different nodes, so neither would see the other's files: to share them, give the services compatible constraints; for separate copies, ${declare}`,
  );
}

/** Members of a replicated database run one program, each on its own node, and often use one name for their volumes. */
function arePeers(service: NormalizedService, { isWrittenByBoth, other }: Separation): boolean {
  return isWrittenByBoth && equalValues(programOf(service), programOf(other));
}

function programOf({ spec }: NormalizedService): readonly unknown[] {
  const { args, command, image } = spec.task.container;
  const line = [...command, ...args];
  const flagsAt = line.findIndex((word) => word.startsWith("-"));
  return [repositoryOfImage(image), flagsAt === -1 ? line : line.slice(0, flagsAt)];
}
