// Pins a service whose image could not be looked up to the digest that one of its tasks pulls first. The digest is stored
// outside the spec and given to tasks when they get a node, so it starts no update and replaces no task.

import { levelOfVersion } from "../levels.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../objects.ts";

interface Services {
  readonly services: { get(id: string): NormalizedService | undefined };
}

/** Returns the task's service with the digest that the task pulled, or undefined if that changes nothing. */
export function withFirstPull(view: Services, task: NormalizedTask): NormalizedService | undefined {
  const { image, pinsLater } = task.spec.container;
  const digest = task.status.container?.pulledDigest;
  const service = ownerOf(view, task);
  if (pinsLater !== true || digest === undefined || service?.spec.task.container.image !== image) return undefined;
  return service.firstPull?.image === image ? undefined : { ...service, firstPull: { image, digest } };
}

/** The spec that the task runs on the node. A node of 0.4.0 would not check that the registry has the digest. */
export function specOn(view: Services, task: NormalizedTask, node: NormalizedNode): NormalizedTask["spec"] {
  const { container } = task.spec;
  const first = container.pinsLater === true ? ownerOf(view, task)?.firstPull : undefined;
  if (first?.image !== container.image || levelOfVersion(node.description.engineVersion) < 5) return task.spec;
  return { ...task.spec, container: { ...container, imageDigest: first.digest } };
}

/** Whether the task got its node before the first pull was known, and found that the tag had moved. */
export function pulledAnother({ spec, status }: NormalizedTask, { firstPull }: NormalizedService): boolean {
  const digest = status.container?.pulledDigest;
  return digest !== undefined && firstPull?.image === spec.container.image && firstPull.digest !== digest;
}

function ownerOf(view: Services, { serviceId, spec }: NormalizedTask): NormalizedService | undefined {
  return view.services.get(spec.oneOff?.serviceId ?? serviceId);
}
