// Lists the alerts that are firing now. It runs the checks on the stored state, so it needs neither a webhook nor
// anything that a previous leader knew.

import type { Clock, UnixMs } from "../../../proto/base/clock.ts";
import { ActiveAlert, type ListAlertsResponse } from "../../../proto/gen/alerts.ts";
import type { AlertCondition } from "../../../proto/model/monitoring/conditions.ts";
import { withBackupAges } from "../../../proto/model/volume/backup-age.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { firingPhrase } from "./message.ts";
import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";
import { subjectsOf } from "./subjects.ts";
import { alertReason } from "./reason.ts";

export interface ListAlertsDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly alertChecks: readonly AlertCheck[];
  /** Whether the node has a session with this leader. */
  readonly hasSession?: (nodeId: string) => boolean;
}

export function* listAlerts(deps: ListAlertsDeps): Generator<ListAlertsResponse> {
  const [view, now] = [deps.store.view(), deps.clock.now()];
  const { hasSession = () => true } = deps;
  const alerts: ActiveAlert[] = [];
  for (const check of deps.alertChecks) {
    const { event, objectType } = check;
    for (const objectId of subjectsOf(view, check)) {
      const firing = firingCondition(view, { check, objectId }, now);
      const found = firing ?? check.unknown?.(view, objectId, hasSession);
      if (found === undefined) continue;
      const reason = withBackupAges(alertReason(found.reason), now) || `it ${firingPhrase(event)}`;
      alerts.push({ event, objectType, objectId, objectName: found.objectName, reason, unknown: firing === undefined });
    }
  }
  for (const page of paginate(alerts, ActiveAlert)) yield { alerts: page };
}

function firingCondition(
  view: ReadTx,
  { check, objectId }: { readonly check: AlertCheck; readonly objectId: string },
  now: UnixMs,
): AlertCondition | undefined {
  const finding = check.find(view, objectId, now);
  if (finding !== "undecided") return finding === "well" ? undefined : finding;
  return view.alerts.byObject(objectId).find(({ event, resolved }) => event === check.event && !resolved);
}
