// What must hold for a service to return to an earlier spec. Manual and automatic rollbacks both pass these checks.

import { SwarmError, isSwarmError } from "../../proto/base/errors.ts";
import type { WholeService, WholeServiceSpec } from "../../proto/model/objects.ts";
import { workingSpecOf } from "../../proto/model/working-spec.ts";
import type { ReadTx } from "../store/tx.ts";
import { checkRollbackImage } from "./service-image.ts";
import { checkConflicts } from "./service-networks.ts";
import { resolved } from "./service-references.ts";
import type { ServiceDeps } from "./services.ts";

export type RollbackDeps = Pick<ServiceDeps, "whyImageIsLost">;

interface Rollback {
  readonly service: WholeService;
  readonly to: WholeServiceSpec;
}

/** The spec to store. Throws when a network, secret, config or image of it is gone, or another service has taken a port or name. */
export function checkedRollback(deps: RollbackDeps, tx: ReadTx, { service, to }: Rollback): WholeServiceSpec {
  const spec = resolved(tx, to, service.spec);
  checkConflicts(tx, service.id, spec);
  checkRollbackImage(deps, { from: service.spec, to: spec });
  return spec;
}

/** Undefined when the rollback is possible. */
export function whyNoRollback(deps: RollbackDeps, tx: ReadTx, rollback: Rollback): string | undefined {
  try {
    checkedRollback(deps, tx, rollback);
    return undefined;
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return error.message;
  }
}

/** Tasks that are added behind a canary get the last version that ran. Throws FailedPrecondition when that cannot be made any more. */
export function checkCanaryBase(tx: ReadTx, service: WholeService): void {
  const earlier = (service.updateStatus?.canary ?? 0) > 0 ? workingSpecOf(service) : undefined;
  try {
    if (earlier !== undefined) resolved(tx, earlier);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw new SwarmError(
      "FailedPrecondition",
      `service ${service.spec.name} cannot have a canary, because its last working version can no longer start (${error.message}): update without --canary`,
      { cause: error },
    );
  }
}
