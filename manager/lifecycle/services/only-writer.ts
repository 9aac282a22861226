// Rejects a second writer that neither one stack file nor the mount option multi-writer declares. Between two stacks,
// ownership/volumes.ts decides.

import { preconditionError } from "../../../proto/base/errors.ts";
import { Mount_Type } from "../../../proto/gen/specs.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { deployedServices } from "../../persistence/store/lookups.ts";
import { earlierOverlaps } from "../../mechanisms/volumes/shared-before.ts";
import { type Overlap, type Write, overlapsOf, without, writesOf } from "../../mechanisms/volumes/shared-data.ts";
import { isOwnVolume, writableMountsOf } from "./ownership/neighbors.ts";
import { isSameDatabase, isSameProgram, secondWriterText } from "./second-writer.ts";
import type { ServiceStates } from "./service-states.ts";

/** Only what the change adds is checked. `listed` are the services of the same file. Throws FailedPrecondition. */
export function checkOnlyWriter(
  { after: { service, view }, before }: Pick<ServiceStates, "after" | "before">,
  listed: readonly string[],
): void {
  const started = without(writesOf(service.spec), writesOf(before.service?.spec));
  // These count at any scale, so that a service that already shares data with a stack can be stopped and started.
  const mounted = without(writableMountsOf(service.spec), writableMountsOf(before.service?.spec));
  if (started.length + mounted.length === 0) return;
  const theirs = deployedServices(view)
    .filter(({ spec }) => spec.name !== service.spec.name && !listed.includes(spec.name))
    .flatMap(({ spec }) => writesOf(spec));
  const overlaps = overlapsOf(view, { ours: started, theirs });
  reject(overlaps.find(isSameDatabase), "both are database servers");
  reject(
    overlaps
      .filter((overlap) => writesOfStacks(overlap).length < 2 && isSameProgram(overlap))
      .find((overlap) => !earlierOverlaps(before.view, overlap, writesOf).some(isSameProgram)),
    "both have the same image and command",
  );
  reject(
    overlapsOf(view, { ours: mounted, theirs })
      .filter(isAcrossStack)
      .find((overlap) => !earlierOverlaps(before.view, overlap, writableMountsOf).some(isAcrossStack)),
    "only one of them belongs to a stack",
  );
}

function reject(overlap: Overlap | undefined, why: string): void {
  if (overlap === undefined) return;
  throw preconditionError(
    `${secondWriterText(overlap)}: ${why}, so make the mount read-only, mount other data, or first run "tsswarm service rm ${overlap.theirs.spec.name}" or scale it to 0; if this is safe, add the mount option multi-writer (in a stack file, x-tsswarm.shared_volumes)`,
  );
}

function writesOfStacks({ ours, theirs }: Overlap): readonly Write[] {
  return [ours, theirs].filter(({ spec }) => STACK_LABEL in spec.labels);
}

/** Whether a stack and a service outside any meet on data that the stack's file does not declare external. */
function isAcrossStack(overlap: Overlap): boolean {
  const [write, other] = writesOfStacks(overlap);
  return write !== undefined && other === undefined && (write.mount.type === Mount_Type.BIND || isOwnVolume(write));
}
