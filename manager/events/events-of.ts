// The events of one entry of the log: one for each object that it changed, and one more where an update took a turn, a task left
// its data or a leader began. Pure, so every manager tells the same, at once or from its history.

import { isHidden } from "../control/shown.ts";
import type { ClusterEvent } from "../../proto/gen/events.ts";
import type { PastCommit } from "../history/types.ts";
import type { StoreEvent } from "../store/events.ts";
import { changedFields } from "./changed-fields.ts";
import { type Attributes, type Find, OUTLINES, onNode } from "./outlines.ts";
import { updateTurn } from "./update-event.ts";

const VALUE_LENGTH_MAX = 1_000;

type ChangeOf<K extends StoreEvent["kind"]> = Extract<StoreEvent, { readonly kind: K }>;

interface Draft extends Pick<ClusterEvent, "type" | "action" | "id"> {
  readonly attributes: Attributes;
}

export function eventsOf(commit: PastCommit): ClusterEvent[] {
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
    if (isHidden(change)) continue;
    drafts.push(draftOf(change, find));
    if (change.kind === "task" && change.action !== "remove") drafts.push(...volumeWarning(change, find));
    const turn = change.kind === "service" ? updateTurn(change) : undefined;
    if (turn !== undefined) drafts.push({ type: "update", id: change.object.id, ...turn });
  }
  return drafts.map(({ type, action, id, attributes }, place) => ({
    type,
    action,
    id,
    attributes: texts({ ...attributes, by: commit.author ?? authors.get(id) }),
    atUs: Math.round(atMs * 1_000),
    index,
    place,
  }));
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
  // To people a service is gone once it is marked; the object stays until its tasks have ended.
  if (kind === "service" && old?.pendingDelete === true)
    return draft(change.action === "remove" ? "destroy" : "removing");
  if (kind === "service" && object.pendingDelete) return draft("remove");
  // The record of a deployment goes, not the stack.
  if (change.action === "remove") return draft(kind === "deployment" ? "prune" : "remove");
  if (old === undefined) return draft(kind === "deployment" ? "started" : "create", details);
  const before = OUTLINES[kind](old as never, find).facts ?? {};
  const told: Record<string, Attributes[string]> = {};
  for (const [key, now] of Object.entries(facts)) {
    if (now === before[key] || now === undefined) continue;
    told[`${key}.new`] = now;
    told[`${key}.old`] = before[key];
  }
  const isTold = Object.keys(told).length > 0 || (kind === "service" && old.revision !== object.revision);
  if (kind !== "task" || !isTold) told["changed"] = changedFields(change, isTold ? "spec" : "all").join(" ");
  const state = told["state.new"];
  if (state === undefined) return draft("update", told);
  // Docker has events of nodes, and calls them all "update".
  return draft(kind === "node" ? "update" : String(state), { ...told, ...details });
}

function volumeWarning({ object, old }: ChangeOf<"task">, find: Find): readonly Draft[] {
  const warning = object.volumes?.warning ?? "";
  if (warning === "" || warning === old?.volumes?.warning) return [];
  const attributes = { ...OUTLINES.task(object, find).about, reason: warning };
  return [{ type: "task", action: "volume_warning", id: object.id, attributes }];
}

/** By the ids of objects: who asked earlier for what a pass does to them now, in a deploy or for a secret's new version. */
function laterAuthors(changes: readonly StoreEvent[], find: Find): ReadonlyMap<string, string | undefined> {
  const authors = new Map<string, string | undefined>();
  for (const { action, kind, object } of changes) {
    if (action === "remove") continue;
    if (kind === "revision") authors.set(object.serviceId, object.author).set(object.id, object.author);
    if (kind === "deployment") authors.set(object.id, object.author);
    if (kind === "deploymentStep") authors.set(object.objectId, find("deployment", object.deploymentId)?.author);
  }
  return authors;
}

/** Docker's events have a name also where it is empty. */
function texts(attributes: Attributes): Record<string, string> {
  const said: Record<string, string> = { name: "" };
  for (const [key, value] of Object.entries(attributes))
    if (value !== undefined && value !== "") said[key] = String(value).slice(0, VALUE_LENGTH_MAX).toWellFormed();
  return said;
}
