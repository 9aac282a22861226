// Serves the current alerts, with the page and the stacks of each object.

import type { ActiveAlert } from "../../../../proto/gen/alerts.ts";
import { routesOf } from "../../../../proto/model/routes/routes.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { AlertRow, AlertViews } from "../../api/alerts.ts";
import type { Snapshot } from "../../../client/queries/snapshot.ts";
import type { ViewHandlers } from "../handlers.ts";
import { type Named, pageOf } from "./timeline/links.ts";

const ROWS_MAX = 1_000;

export const ALERT_VIEWS: ViewHandlers<AlertViews> = {
  alerts: {
    // Each load runs all checks on the leader.
    throttleMs: 30_000,
    everyMs: 60_000,
    load: async ({ control, signal, snapshot }) => {
      const { alerts } = await collectPages(control.listAlerts({}, { signal }));
      const rows = alerts.slice(0, ROWS_MAX).map((alert) => alertRow(snapshot, alert));
      rows.sort((a, b) => a.event.localeCompare(b.event) || a.name.localeCompare(b.name));
      return { rows, total: alerts.length };
    },
  },
};

function alertRow(snapshot: Snapshot, alert: ActiveAlert): AlertRow {
  const { event, objectId: id, objectName: name, objectType: type, reason, unknown } = alert;
  const volume = snapshot.backupStates.get(id)?.volume ?? "";
  const object = type === "backup" ? { type: "volume", id, name: volume } : { type, id, name };
  return {
    id: `${event}/${id}`,
    event,
    status: unknown ? { tone: "neutral", label: "Unknown" } : { tone: "warning", label: "Firing" },
    type,
    name,
    // Destinations and the backups of the cluster's state have no page of their own.
    to: (object.name === "" ? undefined : pageOf(object)) ?? (type === "cluster" ? "/nodes" : "/volumes"),
    stacks: [...new Set(stacksOf(snapshot, object))].filter((stack) => stack !== undefined),
    reason,
  };
}

function stacksOf(
  { services, volumes }: Snapshot,
  { id, name, type }: Omit<Named, "isGone">,
): readonly (string | undefined)[] {
  if (type === "stack") return [name];
  if (type === "volume") return [...volumes.values()].flatMap((copy) => (copy.name === name ? copy.stack : []));
  if (type !== "certificate") return [services.get(id)?.spec.labels[STACK_LABEL]];
  return [...services.values()]
    .filter(({ spec }) => routesOf(spec).some(({ hosts }) => hosts.includes(name)))
    .map(({ spec }) => spec.labels[STACK_LABEL]);
}
