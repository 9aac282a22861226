// Finds the services and nodes of a snapshot.

import { invalid, notFound } from "../../../../proto/base/errors.ts";
import type { NormalizedNode, NormalizedService } from "../../../../proto/model/objects.ts";
import { matchRef } from "../../../../proto/model/ref.ts";
import type { Snapshot } from "../../../client/queries/snapshot.ts";
import { nodeName } from "../../../../proto/model/node.ts";

export function findService({ services }: Snapshot, ref = ""): NormalizedService | undefined {
  const found = matchRef(ref, [...services.values()], { nameIs: ({ spec }) => spec.name === ref });
  if (found.length > 1) throw invalid(`"${ref}" matches ${found.length} services: use a name or a full ID`);
  return found[0];
}

export function requireService(snapshot: Snapshot, ref = ""): NormalizedService {
  const service = findService(snapshot, ref);
  if (service === undefined) throw notFound(`service ${ref} not found`);
  return service;
}

/** Leaves out the services that are being removed. */
export function activeServices({ services }: Snapshot): NormalizedService[] {
  return [...services.values()].filter(({ pendingDelete }) => !pendingDelete);
}

export function requireNode({ nodes }: Snapshot, ref = ""): NormalizedNode {
  const node = nodes.get(ref) ?? nodes.values().find((each) => nodeName(each) === ref);
  if (node === undefined) throw notFound(`node ${ref} not found`);
  return node;
}
