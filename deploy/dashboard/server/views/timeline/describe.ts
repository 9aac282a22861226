// Describes an event in one line, and tells routine events from notable ones. Pure.

import type { EventMessage } from "../../../../docker/json/responses.ts";
import type { Tone } from "../../../api/common.ts";
import type { Phrase } from "../../../api/timeline.ts";
import { objectPhrases } from "./links.ts";

type Attributes = Readonly<Record<string, string>>;

/** Events of these types are routine unless they report a failure. */
export const ROUTINE_TYPES: ReadonlySet<string> = new Set(
  "task container step revision version attachment delivery volume_job".split(" "),
);
const ROUTINE_ACTIONS =
  /^(connect|disconnect|mount|unmount|removing|deploying|prune|pending|node_(prepar|verify|confirm)\w+)$/;
const FIELDS_MAX = 4;

/** Keyed by "TYPE ACTION", or by the action alone. */
const PREDICATES = new Map(
  Object.entries({
    create: "created",
    update: "updated",
    remove: "removed",
    destroy: "destroyed",
    delete: "deleted",
    start: "started",
    stop: "stopped",
    restart: "restarted",
    kill: "was sent a signal",
    die: "exited",
    oom: "ran out of memory",
    complete: "completed",
    shutdown: "shut down",
    pull: "pulled",
    push: "pushed",
    load: "loaded",
    tag: "tagged",
    untag: "untagged",
    mount: "mounted",
    unmount: "unmounted",
    connect: "connected a container",
    disconnect: "disconnected a container",
    volume_warning: "may not find its data",
    "health_status: healthy": "is healthy",
    "health_status: unhealthy": "is unhealthy",
    "leader elected": "became the leader",
    "node create": "joined",
    "update rollback_started": "began to roll back",
    "update rollback_paused": "paused its rollback",
    "update promoted": "had its canary promoted",
    "update rollback_completed": "was rolled back",
    "backup ok": "succeeded",
    "volume_copy ok": "is usable again",
    "volume_copy stale": "is stale",
    "volume_copy missing": "is missing",
  }),
);

export function summaryOf(event: EventMessage): readonly Phrase[] {
  const { Action: action, Actor, Type: type } = event;
  const attributes = Actor.Attributes ?? {};
  const { name = "", node, operation, "node.id": nodeId } = attributes;
  const isGone = /^(remove|removing|destroy)$/.test(action) && type !== "stack";
  const subject = objectPhrases({ type, id: Actor.ID, name, isGone: isGone || operation === "remove" });
  const verb =
    PREDICATES.get(`${type} ${action}`) ?? PREDICATES.get(action) ?? action.replace(/^node_/, "").replaceAll("_", " ");
  const predicate = type === "stack" ? `${operation === "remove" ? "removal" : "deploy"} ${verb}` : verb;
  const hasNode = node !== undefined && nodeId !== undefined && type !== "leader";
  const details = detailsOf(action, attributes);
  return [
    ...subject,
    ` ${predicate}`,
    ...(hasNode ? [" on ", { text: node, to: `/nodes/${encodeURIComponent(nodeId)}` }] : []),
    ...(details === "" ? [] : [`: ${details}`]),
  ];
}

function detailsOf(action: string, attributes: Attributes): string {
  const { changed = "", exitCode = "0", oomKilled, reason = "" } = attributes;
  if (oomKilled === "true") return "out of memory";
  // The reason is shown below the summary.
  if (exitCode !== "0") return reason.includes(`(${exitCode})`) ? "" : `exit code ${exitCode}`;
  if (action !== "update" && !action.startsWith("scaled_")) return "";
  const transitions = transitionsOf(attributes).map((field) => {
    const [before, after] = ["old", "new"].map((end) => attributes[`${field}.${end}`]?.replace(/@sha256:\w+$/, ""));
    if (before === after) return `${field} ${after ?? ""} (new digest)`;
    return `${field} ${before === undefined ? "" : `${before} → `}${after ?? ""}`;
  });
  if (transitions.length > 0) return transitions.join(", ");
  const fields = changed.split(" ");
  return fields.slice(0, FIELDS_MAX).join(", ") + (fields.length > FIELDS_MAX ? ", …" : "");
}

/** An update's state has events of its own. */
function transitionsOf(attributes: Attributes): readonly string[] {
  return Object.keys(attributes)
    .filter((key) => key.endsWith(".new") && key !== "updatestate.new")
    .map((key) => key.slice(0, -".new".length))
    .sort();
}

export function toneOf({ Action: action, Actor, Type: type }: EventMessage): Tone {
  const attributes = Actor.Attributes ?? {};
  const states = [action, ...["state", "health", "disk"].map((field) => attributes[`${field}.new`] ?? "")];
  const has = (pattern: RegExp): boolean => states.some((state) => pattern.test(state));
  // A task's container also exits with an error when it is stopped, and its failure is an event of the task.
  const hasCrashed = action === "die" && attributes["exitCode"] !== "0" && !("com.docker.swarm.task.id" in attributes);
  if (hasCrashed || has(/^((node_)?failed|rejected|orphaned|oom|down|missing|firing|(health_status: )?unhealthy)$/))
    return "error";
  if (has(/^(paused|rollback_\w+|roll(ing|ed)_back|stale|volume_warning|nearly_full|disconnected)$/)) return "warning";
  if (has(/^(completed?|running|resolved)$/) || (type === "node" && has(/^ready$/))) return "ok";
  return has(/^(started|resumed|elected)$/) ? "busy" : "neutral";
}

export function isRoutine(event: EventMessage): boolean {
  const { Action: action, Actor, Type: type } = event;
  const attributes = Actor.Attributes ?? {};
  if (["error", "warning"].includes(toneOf(event))) return false;
  if (ROUTINE_TYPES.has(type) || ROUTINE_ACTIONS.test(action) || (type === "service" && action === "destroy"))
    return true;
  // The managers' own bookkeeping, such as allocating an address.
  return action === "update" && attributes["by"] === undefined && transitionsOf(attributes).length === 0;
}
