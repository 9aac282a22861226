// Derives the events of one log entry: one per changed object, plus one for an update's state change, a scaling
// decision, a task moving away from its data, or an election. Pure, so all managers report the same events, live or
// from history.

import { isHidden } from "../../mechanisms/calls/redact.ts";
import type { ClusterEvent } from "../../../proto/gen/events.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import type { HistoricalCommit } from "../history/types.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { changedFields } from "./changed-fields.ts";
import { type Attributes, type Find, OUTLINES, onNode } from "./attributes.ts";
import { maintenanceEvents } from "./maintenance-events.ts";
import { owningStack } from "./owning-stack.ts";
import { updateTransition } from "./update-event.ts";
import { expiryStatusOf } from "../../../proto/model/service/expiry.ts";

const VALUE_LENGTH_MAX = 1_000;

type ChangeOf<K extends StoreEvent["kind"]> = Extract<StoreEvent, { readonly kind: K }>;

interface Draft extends Pick<ClusterEvent, "type" | "action" | "id"> {
  readonly attributes: Attributes;
}

export function commitEvents(commit: HistoricalCommit): ClusterEvent[] {
  const { atMs, elected, events: changes, version: index, view } = commit;
  const find: Find = (kind, id) =>
    (view[`${kind}s`].get(id) ??
      changes.find((change) => change.kind === kind && change.object.id === id)?.object) as never;
  const authors = laterAuthors(changes, find);
  const drafts: Draft[] = [];
  if (elected !== undefined) {
    const node = onNode(elected.nodeId, find);
    drafts.push({
      type: "leader",
      action: "elected",
      id: elected.nodeId,
      attributes: { name: node["node"], ...node, term: elected.term },
    });
  }
  for (const change of changes) {
    if (change.kind === "cluster") drafts.push(...maintenanceEvents(change));
    if (isMaintenanceProgress(change) || isDeployerMark(change)) continue;
    if (isHidden(change) || isJobProgress(change) || isDiskRefresh(change) || isCountdown(change)) continue;
    const draft = draftOf(change, find);
    const stack = owningStack(view, { $case: change.kind, value: change.object } as never);
    drafts.push(stack === undefined ? draft : { ...draft, attributes: { ...draft.attributes, stack } });
    if (change.kind === "task" && change.action !== "remove") drafts.push(...volumeWarning(change, find));
    if (change.kind === "service") drafts.push(...scalingDecision(change));
    const turn = change.kind === "service" ? updateTransition(change) : undefined;
    if (turn !== undefined) drafts.push({ type: "update", id: change.object.id, ...turn });
  }
  return drafts.map(({ type, action, id, attributes }, place) => ({
    type,
    action,
    id,
    attributes: texts({ ...attributes, by: commit.author ?? authors.get(id) }),
    ...shownPart(attributes),
    atUs: Math.round(atMs * 1_000),
    index,
    place,
  }));
}

function isJobProgress({ action, kind, object, old }: StoreEvent): boolean {
  if (kind !== "volumeJob" || action !== "update") return false;
  return old?.status.state === object.status.state && old.status.error === object.status.error;
}

function isMaintenanceProgress(change: StoreEvent): boolean {
  const fields = change.kind === "cluster" && change.old !== undefined ? changedFields(change, "all") : [];
  return fields.length > 0 && fields.every((field) => field.startsWith("maintenance."));
}

function isDeployerMark({ kind, object, old }: StoreEvent): boolean {
  if (kind !== "node" || old === undefined || old.usedByDeployer === object.usedByDeployer) return false;
  return equalValues({ ...object, usedByDeployer: true, meta: old.meta }, { ...old, usedByDeployer: true });
}

function isCountdown({ action, kind, object, old }: StoreEvent): boolean {
  if (kind === "trashItem") return action === "update" && old?.isPurging === object.isPurging;
  if (kind !== "expiration" || action !== "update" || old === undefined) return false;
  return old.renewals === object.renewals && expiryStatusOf(old) === expiryStatusOf(object);
}

/** A replica's transfer after its first, or a new list of kept snapshots. */
function isDiskRefresh({ action, kind, object, old }: StoreEvent): boolean {
  if (kind !== "volume" || action !== "update" || old?.disk === undefined) return false;
  const { kept, replicatedAtMs } = old.disk;
  const disk = object.disk && { ...object.disk, kept, ...(replicatedAtMs > 0 && { replicatedAtMs }) };
  return equalValues({ ...object, disk, meta: old.meta }, old);
}

function draftOf(change: StoreEvent, find: Find): Draft {
  const { kind, object, old } = change;
  const { about, details, facts = {}, type } = OUTLINES[kind](object as never, find);
  const draft = (action: string, more?: Attributes): Draft => ({
    type,
    action,
    id: object.id,
    attributes: { ...about, ...more },
  });
  // To users, a service is removed as soon as it is marked. The object remains until its tasks have ended.
  if (kind === "service" && old?.pendingDelete === true)
    return draft(change.action === "remove" ? "destroy" : "removing");
  if (kind === "service" && object.pendingDelete) return draft("remove");
  // Removing a deployment record does not remove the stack.
  if (change.action === "remove") return draft(kind === "deployment" ? "prune" : "remove");
  if (old === undefined) return draft(kind === "deployment" ? "started" : "create", details);
  const before = OUTLINES[kind](old as never, find).facts ?? {};
  const changed: Record<string, string | number | undefined> = {};
  for (const [key, now] of Object.entries(facts)) {
    if (now === before[key] || now === undefined) continue;
    changed[`${key}.new`] = now;
    changed[`${key}.old`] = before[key];
  }
  const isReported = Object.keys(changed).length > 0 || (kind === "service" && old.revision !== object.revision);
  if (kind !== "task" || !isReported) changed["changed"] = changedFields(change, isReported ? "spec" : "all").join(" ");
  const state = changed["state.new"];
  if (state === undefined) return draft("update", changed);
  if (kind === "trashItem") return draft("purge", details);
  // Docker uses the action "update" for all node state changes.
  return draft(kind === "node" ? "update" : String(state), { ...changed, ...details });
}

function scalingDecision({ object, old }: ChangeOf<"service">): readonly Draft[] {
  const { id, scaling, spec } = object;
  if (scaling === undefined || old === undefined || equalValues(scaling, old.scaling)) return [];
  const { from, reason, to } = scaling;
  const about = { name: spec.name, service: spec.name, "service.id": id, stack: spec.labels[STACK_LABEL] };
  const attributes = { ...about, "replicas.old": from, "replicas.new": to, reason };
  return [{ type: "autoscale", action: to > from ? "scaled_up" : "scaled_down", id, attributes }];
}

function volumeWarning({ object, old }: ChangeOf<"task">, find: Find): readonly Draft[] {
  const warning = object.volumes?.warning ?? "";
  if (warning === "" || warning === old?.volumes?.warning) return [];
  const attributes = { ...OUTLINES.task(object, find).about, reason: warning };
  return [{ type: "task", action: "volume_warning", id: object.id, attributes }];
}

/** Maps object ids to the user whose earlier request (a deploy or a new secret version) a pass is now carrying out. */
function laterAuthors(changes: readonly StoreEvent[], find: Find): ReadonlyMap<string, string | undefined> {
  const authors = new Map<string, string | undefined>();
  for (const { action, kind, object } of changes) {
    if (action === "remove") continue;
    if (kind === "revision") authors.set(object.serviceId, object.author).set(object.id, object.author);
    if (kind === "trashItem" && action === "create" && object.author !== "") authors.set(object.id, object.author);
    if (kind === "deployment") authors.set(object.id, object.author);
    if (kind === "deploymentStep") authors.set(object.objectId, find("deployment", object.deploymentId)?.author);
  }
  return authors;
}

/** Docker's events always have a name attribute, even an empty one. */
function texts(attributes: Attributes): Record<string, string> {
  const said: Record<string, string> = { name: "" };
  for (const [key, value] of Object.entries(attributes)) {
    const text = typeof value === "object" ? value.text : String(value ?? "");
    if (text !== "") said[key] = limited(text);
  }
  return said;
}

function shownPart({ reason }: Attributes): Pick<ClusterEvent, "shownReason"> {
  return typeof reason === "object" && reason.text !== "" ? { shownReason: limited(reason.shown) } : {};
}

function limited(text: string): string {
  return text.slice(0, VALUE_LENGTH_MAX).toWellFormed();
}
