// Reads and writes the one object that holds the accepted risks, the daily check and the heartbeat.

import { equalValues } from "../../../proto/base/equal.ts";
import { ClusterCheck } from "../../../proto/gen/readiness.ts";
import type { Finding } from "../../../proto/model/monitoring/conditions.ts";
import { URL_LOST } from "../../../proto/model/monitoring/webhook.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";

const UNUSED = ClusterCheck.create({ id: "cluster-check" });

export function storedCheck(view: ReadTx): ClusterCheck {
  return view.clusterChecks.get(UNUSED.id) ?? UNUSED;
}

/** Writes nothing if nothing changes, because creating the object ends the way back to an older release. */
export function changeCheck(tx: WriteTx, change: Partial<ClusterCheck>): void {
  const before = storedCheck(tx);
  const after = { ...before, ...change };
  if (!equalValues(before, after)) tx.clusterChecks[before === UNUSED ? "create" : "update"](withMeta(after));
}

export function isAccepted(view: ReadTx, id: string): boolean {
  return storedCheck(view).accepted.some((each) => each.id === id);
}

/** Empty if the heartbeat works or is not set. */
export function heartbeatProblem({ heartbeatError, heartbeatOrigin, heartbeatUrl }: ClusterCheck): string {
  return heartbeatOrigin !== "" && heartbeatUrl === "" ? URL_LOST : heartbeatError;
}

/** The condition of the alert "risk". */
export function riskFound(view: ReadTx, id: string): Finding {
  const risk = storedCheck(view).risks.find((each) => each.id === id);
  if (risk === undefined || isAccepted(view, id)) return "well";
  return { objectName: id, reason: `${risk.detail}. Remedy: ${risk.remedy}` };
}
