// Records each change of a service's spec as a revision, the latest of which is the current spec. Both the control API
// and the orchestrator's automatic rollbacks write through this file.

import { Meta, Revision } from "../../../proto/gen/objects.ts";
import type { StackVersion } from "../../../proto/gen/stack-versions.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { NormalizedRevision, NormalizedService } from "../../../proto/model/objects.ts";
import type { ReadTx, WriteTx } from "./tx.ts";

export interface RevisionMetadata {
  /** A new id. */
  readonly id: string;
  readonly author: string;
  readonly action: string;
}

/**
 * Stores the service's spec as its latest revision and prunes the oldest. Returns the updated service, which the caller
 * must write.
 */
export function addRevision(tx: WriteTx, service: NormalizedService, info: RevisionMetadata): NormalizedService {
  const number = service.revision + 1;
  const { id: serviceId, spec } = service;
  tx.revisions.create({ ...Revision.create({ ...info, serviceId, number }), meta: Meta.create(), spec });
  for (const { id } of surplusRevisions(tx, serviceId, DEFAULTS.revisionsMax)) tx.revisions.remove(id);
  return { ...service, revision: number };
}

/** The revisions beyond the newest `retained` that no release of a stack needs. */
export function surplusRevisions(tx: ReadTx, serviceId: string, retained: number): readonly NormalizedRevision[] {
  return revisionsOf(tx, serviceId)
    .slice(retained)
    .filter(({ id }) => tx.stackVersions.byRevision(id).length === 0);
}

/** The release's revisions by service name. A deploy that failed early has written only some. */
export function revisionsIn(
  tx: ReadTx,
  { services }: Pick<StackVersion, "services">,
): ReadonlyMap<string, NormalizedRevision> {
  const found = services.flatMap(({ revisionId }) => tx.revisions.get(revisionId) ?? []);
  return new Map(found.map((revision) => [revision.spec.name, revision]));
}

/** Returns a service's revisions, newest first. */
export function revisionsOf(tx: ReadTx, serviceId: string): readonly NormalizedRevision[] {
  return [...tx.revisions.byService(serviceId)].sort((a, b) => b.number - a.number);
}
