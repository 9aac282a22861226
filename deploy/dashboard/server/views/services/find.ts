// Finds the service that a URL names.

import { SwarmError, invalid } from "../../../../../proto/base/errors.ts";
import type { NormalizedService } from "../../../../../proto/model/objects.ts";
import { matchRef } from "../../../../../proto/model/ref.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";

export function findService({ services }: Snapshot, ref = ""): NormalizedService | undefined {
  const found = matchRef(ref, [...services.values()], { nameIs: ({ spec }) => spec.name === ref });
  if (found.length > 1) throw invalid(`"${ref}" matches ${found.length} services: use a name or a full ID`);
  return found[0];
}

export function requireService(snapshot: Snapshot, ref = ""): NormalizedService {
  const service = findService(snapshot, ref);
  if (service === undefined) throw new SwarmError("NotFound", `service ${ref} not found`);
  return service;
}
