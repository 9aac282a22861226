// Records with each copy what its services need from a node, so that the placement rule outlives them.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import type { NodeNeeds } from "../../../../proto/gen/volumes.ts";
import type { NormalizedService, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { type Pass, type StepResult, visit } from "../../passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { copyId, isHome } from "../copies.ts";
import { writtenBy } from "../uses.ts";
import { needsOf, slotsOn, unmetNeed } from "./rule.ts";

export class NeedsPass implements Pass {
  readonly name = "volume needs";
  /** Service names. */
  readonly #services = new Set<string>();
  readonly #copies = new Set<string>();

  observe(event: StoreEvent): void {
    if (event.kind === "volume") {
      if (event.action === "remove") this.#copies.delete(event.object.id);
      else this.#copies.add(event.object.id);
    } else if (event.kind === "task") {
      for (const name of writtenBy(event.object)) this.#copies.add(copyId({ name, nodeId: event.object.nodeId }));
    } else if (event.kind === "service" && event.object.spec.task.container.mounts.length > 0)
      this.#services.add(event.object.spec.name);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    for (const name of this.#services) for (const { id } of tx.volumes.byServiceName(name)) this.#copies.add(id);
    this.#services.clear();
    return visit(tx, this.#copies, (id) => record(tx, id, limit)) ? null : now;
  }
}

function record(tx: WriteTx, id: string, limit: number): StepResult {
  const copy = tx.volumes.get(id);
  if (copy === undefined || copy.shared || copy.stale) return 1;
  const next = { ...copy, needs: currentNeeds(tx, copy) };
  if (equalValues(next.needs, copy.needs)) return 1;
  if (!tx.fits(limit, [next])) return "full";
  tx.volumes.update(next);
  return 1;
}

function currentNeeds(tx: ReadTx, copy: NormalizedVolumeCopy): readonly NodeNeeds[] {
  const homed = slotsOn(tx, copy).map(({ service }) => service);
  const current = (homed.length > 0 ? homed : writersOf(tx, copy)).map((service) => needsOf(tx, service));
  if (current.length === 0) return copy.needs;
  // A stack's services are removed one by one, so the last one's needs are not all that the data had. Those of a
  // removed service are kept until the data is on a node that does not meet them.
  const node = tx.nodes.get(copy.nodeId);
  const earlier = copy.needs
    .filter(({ service }) => copy.homeOf.includes(service) && !current.some((each) => each.service === service))
    .filter((needs) => node === undefined || unmetNeed(needs, node) === undefined);
  return [...current, ...earlier].sort((a, b) => (a.service < b.service ? -1 : 1));
}

/** Jobs, and services with a copy on each node. They do not replace what a home's own services needed. */
function writersOf(tx: ReadTx, copy: NormalizedVolumeCopy): readonly NormalizedService[] {
  const tasks = tx.tasks
    .byNode(copy.nodeId)
    .filter((task) => (!isHome(copy) || copy.homeOf.includes(task.serviceName)) && writtenBy(task).includes(copy.name));
  // A service whose mounts have changed is ignored. The update that dropped the mount may also have dropped the
  // constraints that applied to its data.
  const services = tasks.flatMap(({ serviceId, spec }) => {
    const service = tx.services.get(serviceId);
    const isCurrent = service?.pendingDelete === false;
    return isCurrent && equalValues(service.spec.task.container.mounts, spec.container.mounts) ? [service] : [];
  });
  return [...new Set(services)];
}
