// Lists the alerts that are firing now. It runs the checks on the stored state, so it needs neither a webhook nor
// anything that a previous leader knew.

import type { Clock, UnixMs } from "../../../proto/base/clock.ts";
import { ActiveAlert, type ListAlertsResponse } from "../../../proto/gen/alerts.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import type { AlertCondition } from "../../../proto/model/monitoring/conditions.ts";
import { nodeName } from "../../../proto/model/node.ts";
import { withBackupAges } from "../../../proto/model/volume/backup-age.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import { imageUnchecked } from "../image-checks/findings.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { CHECKS, type Check, alertReason, allSubjects } from "./detect.ts";
import { firingPhrase } from "./message.ts";

export interface ListAlertsDeps {
  readonly store: Store;
  readonly clock: Clock;
  /** Whether the node has a session with this leader. */
  readonly hasSession?: (nodeId: string) => boolean;
}

export function* listAlerts(deps: ListAlertsDeps): Generator<ListAlertsResponse> {
  const [view, now] = [deps.store.view(), deps.clock.now()];
  const subjects = allSubjects(view);
  const alerts: ActiveAlert[] = [];
  for (const check of CHECKS) {
    const { event, objectType } = check;
    for (const objectId of subjects[objectType]) {
      const firing = firingCondition(view, { check, objectId }, now);
      const found = firing ?? unknownCondition(deps, check, objectId);
      if (found === undefined) continue;
      const reason = withBackupAges(alertReason(found.reason), now) || `it ${firingPhrase(event)}`;
      alerts.push({ event, objectType, objectId, objectName: found.objectName, reason, unknown: firing === undefined });
    }
  }
  for (const page of paginate(alerts, ActiveAlert)) yield { alerts: page };
}

function firingCondition(
  view: ReadTx,
  { check, objectId }: { readonly check: Check; readonly objectId: string },
  now: UnixMs,
): AlertCondition | undefined {
  const finding = check.find(view, objectId, now);
  if (finding !== "undecided") return finding === "well" ? undefined : finding;
  return view.alerts.byObject(objectId).find(({ event, resolved }) => event === check.event && !resolved);
}

/** Finds what the leader cannot rule out, so that an empty list means that all is well. */
function unknownCondition(
  { hasSession, store }: ListAlertsDeps,
  { event }: Check,
  id: string,
): AlertCondition | undefined {
  if (event === "image-outdated") return imageUnchecked(store.view(), id);
  const node = event === "node-down" ? store.view().nodes.get(id) : undefined;
  if (node === undefined || node.status.state === NodeStatus_State.DOWN) return undefined;
  // Right after an election, a dead node is still stored as ready, so it must also have a session with this leader.
  if (node.status.state === NodeStatus_State.READY && hasSession?.(id) !== false) return undefined;
  return { objectName: nodeName(node), reason: "it has not connected to the current leader yet" };
}
