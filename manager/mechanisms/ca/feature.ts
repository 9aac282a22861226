// Registers the leader's work on the cluster's CA.

import type { CaSources } from "./authority.ts";
import type { TermBasics, Worker } from "../registration/feature.ts";
import type { Store } from "../../persistence/store/store.ts";
import { driveRotations } from "./rotation.ts";
import type { Operations } from "../../operations/blockers.ts";
import { caRotations } from "./operations.ts";

export function workers(deps: CaSources & TermBasics & { readonly store: Store }): readonly Worker[] {
  return [(signal) => driveRotations({ ...deps, logger: deps.logger.child("ca") }, signal)];
}

export const operations: Operations = [caRotations];
