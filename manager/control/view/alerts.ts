// What viewers and deployers see of alerts and image checks. A reason that can quote an error is shown only to those
// who see that error on its object.

import { defined } from "../../../proto/base/assert.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import type { ActiveAlert, CheckImagesResponse, ImageStatus, ListAlertsResponse } from "../../../proto/gen/alerts.ts";
import type { Finding } from "../../../proto/model/monitoring/conditions.ts";
import { backupFailed, moveFailed, restoreTestFailed } from "../../../proto/model/monitoring/volume-conditions.ts";
import type { AlertEvent } from "../../../proto/model/monitoring/webhook.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { HIDDEN, withoutCause } from "../../../proto/model/users/hidden.ts";
import { ownsStack } from "../../../proto/model/users/permissions.ts";
import type { Kind } from "../../persistence/store/kinds.ts";
import { ownServices } from "../../lifecycle/users/images/deployed.ts";
import { type Mask, each, maskOf } from "./mask.ts";
import { type Reader, owns, visibleObject } from "./visible.ts";

/** Their reasons consist of names, numbers and fixed text. */
const PUBLIC_REASONS: ReadonlySet<string> = new Set<AlertEvent>([
  "node-down",
  "manager-missing",
  "manager-replacement",
  "disk",
  "memory",
  "volume-full",
  "replica",
  "volume-conflict",
  "volume-failover",
  "image-outdated",
  "maintenance",
  "backup-overdue",
  "backup-series",
  "backup-unscheduled",
]);

export function listedAlerts(reader: Reader): Mask<ListAlertsResponse> {
  const alert = maskOf<ActiveAlert>()(["event", "objectType", "objectId", "objectName", "unknown"], {
    reason: (reason, listed) => {
      if (listed.event === "volume-unprotected") return withoutCause(reason);
      return seesReason(reader, listed) ? reason : HIDDEN;
    },
  });
  // Only admins may check the cluster, and a risk's ID can name a user.
  return maskOf<ListAlertsResponse>()([], {
    alerts: (all) => each(alert)(all.filter(({ event }) => event !== "risk")),
  });
}

export function checkedImages({ user, view }: Reader): Mask<CheckImagesResponse> {
  const image = maskOf<ImageStatus>()(["serviceId", "image", "state", "pinnedDigest", "latestDigest"], {
    reason: (reason, { serviceId }) =>
      owns(user, view.services.get(serviceId)?.spec.labels) ? reason : withoutCause(reason),
  });
  return maskOf<CheckImagesResponse>()([], { images: each(image) });
}

function seesReason(reader: Reader, { event, objectId, objectName, objectType }: ActiveAlert): boolean {
  const { user, view } = reader;
  if (PUBLIC_REASONS.has(event)) return true;
  if (objectType === "service") return owns(user, view.services.get(objectId)?.spec.labels);
  if (objectType === "stack") return ownsStack(user, objectId);
  if (objectType === "certificate")
    return ownServices(view, user).some(({ spec }) => routesOf(spec).some(({ hosts }) => hosts.includes(objectName)));
  const survivesMask = <T>(kind: Kind, objects: readonly T[], find: (objects: readonly T[]) => Finding): boolean => {
    const [found, shown] = [objects, objects.map((object) => defined(visibleObject(kind, object, reader), kind))].map(
      find,
    );
    return typeof found === "object" && equalValues(found, shown);
  };
  if (event === "restore-test-failed")
    return survivesMask("restoreTest", view.restoreTests.byVolume(objectId), restoreTestFailed);
  if (event === "move-failed")
    return survivesMask("volumeMove", view.volumeMoves.all(), (moves) => moveFailed(objectId, moves));
  const state = event === "backup-failed" ? view.backupStates.get(objectId) : undefined;
  return state !== undefined && survivesMask("backupState", [state], ([only]) => backupFailed(only));
}
