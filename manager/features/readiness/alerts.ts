// Turns the current alerts into risks, whose IDs start with the alert's event.

import type { ActiveAlert } from "../../../proto/gen/alerts.ts";
import type { Risk } from "../../../proto/gen/readiness.ts";
import { ALERT_EVENTS, type AlertEvent } from "../../../proto/model/monitoring/webhook.ts";
import { type ListAlertsDeps, listAlerts } from "../alerts/list.ts";
import { firingPhrase } from "../alerts/message.ts";
import { broken, unknown, unprotected } from "./risk.ts";

/** These report work in progress, or repeat a risk. */
const IGNORED: ReadonlySet<string> = new Set<AlertEvent>(["risk", "maintenance", "volume-unprotected"]);

/** With these, everything still runs. The others are errors. */
const WARNINGS: ReadonlySet<string> = new Set<AlertEvent>([
  "image-outdated",
  "backup-series",
  "backup-unscheduled",
  "update-failed",
  "move-failed",
  "volume-failover",
  "manager-replacement",
  "maintenance-failed",
]);

/** The reasons of the other events contain their remedy. */
const REMEDIES: Readonly<Record<string, (name: string) => string>> = {
  "node-down": (name) => `start its host and daemon, or if it is lost, demote it and run "tsswarm node rm ${name}"`,
  disk: (name) => `free or add space; see "tsswarm --node ${name} system df"`,
  "crash-loop": (name) => `find the cause with "tsswarm why ${name}", then update or roll back the service`,
  "update-failed": () => "correct the cause, and deploy again",
  "image-outdated": (name) => `deploy again, or run "tsswarm service update --image IMAGE ${name}"`,
  certificate: (name) => `correct the cause, then run "tsswarm route retry ${name}" or replace your own certificate`,
  "backup-failed": () => 'correct the cause, and back up again with "tsswarm volume backup"',
  "backup-overdue": () => 'start it with "tsswarm volume backup", which says what prevents it',
  "restore-test-failed": (name) => `correct the cause, and repeat "tsswarm volume restore ${name} --test"`,
  replica: () => "start the replica's node, or add a node with btrfs and free space",
  "maintenance-failed": () => "correct the cause, and repeat the upgrade or reboot",
  "move-failed": () => 'correct the cause, and repeat "tsswarm volume move"',
} satisfies Partial<Record<AlertEvent, (name: string) => string>>;

export function alertRisks(deps: ListAlertsDeps): readonly Risk[] {
  return [...listAlerts(deps)].flatMap(({ alerts }) => alerts.filter(({ event }) => !IGNORED.has(event)).map(riskOf));
}

export function hasOwnAlert({ id }: Risk): boolean {
  return ALERT_EVENTS.some((event) => id.startsWith(`${event}/`));
}

function riskOf(alert: ActiveAlert): Risk {
  const { event, objectName, objectType, reason } = alert;
  const subject = `${objectType} ${objectName}`;
  if (alert.unknown) {
    const remedy = objectType === "node" ? "check that its daemon runs and reaches the managers" : "check its registry";
    return unknown(`unchecked/${objectType}/${objectName}`, { detail: `${subject}: ${reason}`, remedy });
  }
  const remedy = REMEDIES[event]?.(objectName);
  const detail = `${subject} ${firingPhrase(event)}`;
  const texts = remedy === undefined ? { detail, remedy: reason } : { detail: `${detail}: ${reason}`, remedy };
  return (WARNINGS.has(event) ? unprotected : broken)(`${event}/${objectName}`, texts);
}
