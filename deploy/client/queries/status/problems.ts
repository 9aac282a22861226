// Lists everything that needs attention, worst first. A consequence is folded into its cause. Pure.

import { shortList } from "../../../../proto/base/text.ts";
import type { ActiveAlert } from "../../../../proto/gen/alerts.ts";
import type { AlertEvent } from "../../../../proto/model/monitoring/webhook.ts";
import { withBackupAges } from "../../../../proto/model/volume/backup-age.ts";
import { leaderProblems, nodeProblems } from "./node-problems.ts";
import { type Problem, problem, worstFirst } from "./problem.ts";
import { requestProblems, routeProblems } from "./route-problems.ts";
import { type Evidence, lastingServices, lostNodes, serviceProblems, stackOf } from "./service-problems.ts";
import { volumeProblems, volumeStacks } from "./volume-problems.ts";

const NAMES_MAX = 5;
/** The other files find these in the state, which also works for a past time and has no delay. */
const FOUND_HERE: ReadonlySet<string> = new Set<AlertEvent>([
  "backup-failed",
  "backup-overdue",
  "backup-series",
  "backup-unscheduled",
  "crash-loop",
  "disk",
  "memory",
  "node-down",
  "replica",
  "restore-test-failed",
  "update-failed",
  "volume-failover",
  "volume-full",
  "volume-unprotected",
]);
const NOTICES: ReadonlySet<string> = new Set<AlertEvent>(["image-outdated", "maintenance", "manager-replacement"]);

export function problemsOf(evidence: Evidence): readonly Problem[] {
  const { nodes, nowMs, snapshot } = evidence;
  const named = new Map(lastingServices(snapshot).map((service) => [service.spec.name, service]));
  const ofLeader = (nodes === undefined ? [] : leaderProblems(nodes)).map((each) => {
    const service = each.object.type === "service" ? named.get(each.subject) : undefined;
    return service === undefined ? each : { ...each, stacks: [stackOf(service)] };
  });
  const ofServices = serviceProblems(evidence);
  const notRunning = new Set(ofServices.flatMap((each) => (isOutage(each) ? each.subject : [])));
  const found = [
    ...nodeProblems(evidence),
    ...ofLeader,
    ...ofServices,
    ...routeProblems(evidence),
    ...requestProblems(evidence).filter(({ subject }) => !notRunning.has(subject)),
    ...volumeProblems(evidence),
  ];
  const copies = Map.groupBy(snapshot.volumes.values(), ({ name }) => name);
  const nodesBehind = ({ kind, object, subject }: Problem): readonly string[] => {
    if (kind === "Manager unreachable" || kind === "Node degraded") return [object.ref];
    if (kind === "Volume unprotected" || kind === "Replica outdated or missing")
      return copies.get(object.ref)?.map(({ nodeId }) => nodeId) ?? [];
    const service = kind === "Missing replicas" || kind === "Cannot be scheduled" ? named.get(subject) : undefined;
    return service === undefined ? [] : lostNodes(snapshot, service);
  };
  const all = [...foldedIntoNodes(found, nodesBehind), ...alertProblems(evidence, found)];
  return worstFirst(all.map((each) => ({ ...each, reason: withBackupAges(each.reason, nowMs) })));
}

function isOutage({ kind }: Problem): boolean {
  return (
    kind === "Crash loop" || kind === "Task failed" || kind === "Missing replicas" || kind === "Cannot be scheduled"
  );
}

function foldedIntoNodes(
  found: readonly Problem[],
  nodesBehind: (each: Problem) => readonly string[],
): readonly Problem[] {
  const down = new Set(found.flatMap(({ kind, object }) => (kind === "Node down" ? object.ref : [])));
  const byCause = Map.groupBy(found, (each) => nodesBehind(each).find((id) => down.has(id)));
  return (byCause.get(undefined) ?? []).map((cause) => {
    const effects = cause.kind === "Node down" ? byCause.get(cause.object.ref) : undefined;
    if (effects === undefined) return cause;
    const names = (type: string): readonly string[] => [
      ...new Set(effects.flatMap(({ object }) => (object.type === type ? object.ref : []))),
    ];
    const [services, volumes] = [names("service"), names("volume")];
    const reasons = [
      cause.reason,
      ...effects.flatMap(({ kind, reason }) => (kind === "Manager unreachable" ? reason : [])),
      services.length > 0 ? `tasks are missing from ${shortList(services, NAMES_MAX)}` : "",
      volumes.length > 0 ? `copies are missing from ${shortList(volumes, NAMES_MAX)}` : "",
    ];
    const command = services[0] === undefined ? cause.command : `tsswarm why ${services[0]}`;
    return { ...cause, reason: reasons.filter((reason) => reason !== "").join("; "), command, services };
  });
}

/** Includes the kinds of alerts that a newer leader has. */
function alertProblems({ alerts = [], snapshot }: Evidence, found: readonly Problem[]): readonly Problem[] {
  const hosts = new Set(found.flatMap(({ object, subject }) => (object.type === "route" ? subject : [])));
  const ofVolumes = volumeStacks(snapshot);
  const stacksOf = ({ objectId, objectType }: ActiveAlert): Problem["stacks"] => {
    const service = snapshot.services.get(objectId);
    if (objectType === "volume") return ofVolumes.get(objectId) ?? [""];
    return objectType === "stack" ? [objectId] : service && [stackOf(service)];
  };
  return alerts
    .filter(({ event, unknown }) => !unknown && !FOUND_HERE.has(event))
    .filter(({ event, objectName }) => event !== "certificate" || !hosts.has(objectName))
    .map((alert) =>
      problem(NOTICES.has(alert.event) ? "Notice" : "Alert firing", {
        subject: alert.objectName,
        reason: `${alert.event}: ${alert.reason}`,
        command: `tsswarm alert ls --filter event=${alert.event}`,
        object: { type: "alert", ref: "" },
        stacks: stacksOf(alert),
      }),
    );
}
