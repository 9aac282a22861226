// Checks a change against the other services that mount the same data. A deploy calls this once all its steps are
// simulated, because its services change together.

import { preconditionError } from "../../../proto/base/errors.ts";
import { Service } from "../../../proto/gen/objects.ts";
import { type NormalizedService, normalizeService } from "../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isAvailable } from "../../mechanisms/placement/filters.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { whyUnreached } from "../../mechanisms/volumes/global-external.ts";
import { checkSomeoneConverts } from "./volume-options.ts";
import { checkVolumeReplicas } from "./volume-replicas.ts";
import { checkOnlyWriter } from "./only-writer.ts";
import { checkKeepable } from "./anonymous-volumes.ts";
import type { ServiceStates } from "./service-states.ts";
import { checkNotApart } from "./services-apart.ts";

/** `listed` are the services of the same file. Throws FailedPrecondition. */
export function checkData(states: ServiceStates, listed: readonly string[] = []): void {
  if (states.after.service.spec.task.container.mounts.length === 0) return;
  checkOnlyWriter(states, listed);
  checkNotApart(states);
  checkVolumesReached(states);
  checkVolumeReplicas(states);
  checkSomeoneConverts(states);
  checkKeepable(states.after.view, states.after.service.spec, states.before.service?.spec);
}

/** Only a new mount is checked. On a node that a service gets later, its task waits for the volume. */
function checkVolumesReached({ after: { service, view }, before }: ServiceStates): void {
  const { container, placement } = service.spec.task;
  const had = before.service?.spec.task.container.mounts.map(({ source }) => source) ?? [];
  const nodes = view.nodes.all().filter((node) => isAvailable(node) && meetsPlacement(node, placement));
  for (const mount of container.mounts.filter(({ source }) => !had.includes(source))) {
    const reason = whyUnreached(view, { service, mount }, nodes);
    if (reason !== undefined) throw preconditionError(reason);
  }
}

/** The same for a service that is written on its own. */
export function checkServiceData(
  view: ReadTx,
  { id, spec }: Pick<NormalizedService, "id" | "spec">,
  before?: NormalizedService,
): void {
  const service = { ...(before ?? normalizeService(Service.create({ id }))), spec };
  checkData({ before: { view, service: before }, after: { view, service }, isComplete: !(STACK_LABEL in spec.labels) });
}
