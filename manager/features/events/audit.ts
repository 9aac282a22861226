// Derives the audit log's changes from the commits that someone requested. Every manager records all of them, so the
// loss of one loses none. Entries hold what events do: names of objects and fields, never values.

import type { AuditEntry } from "../../../proto/gen/audit.ts";
import type { ClusterEvent } from "../../../proto/gen/events.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { splitAuthor } from "../../../proto/model/users/user.ts";
import type { HistoricalCommit } from "../history/types.ts";
import type { Kind } from "../../persistence/store/kinds.ts";
import type { Store } from "../../persistence/store/store.ts";
import { changedSecrets } from "./changed-fields.ts";
import { commitEvents } from "./commit-events.ts";

export interface AuditedChange extends Omit<AuditEntry, "address"> {
  /** Whether it belongs to a stack, so that a deployer may have made it. */
  readonly isInStack: boolean;
}

type Entry = Omit<AuditedChange, "atMs" | "changeId">;

/** Event types that follow from another change, or that have entries of their own. */
const CONSEQUENCES: ReadonlySet<string> = new Set([
  ...["revision", "version", "update", "step", "task", "attachment", "volume_job", "delivery", "alert"],
  ...["expiry", "maintenance", "image_check"],
]);

/**
 * If a request has no other event, one of these types is recorded in its place: a rebalance changes only tasks, and a
 * cancellation only a state.
 */
const STAND_INS: ReadonlySet<string> = new Set(["task", "stack", "volume_job"]);

/** A commit of a pass has an author only if it carries out an earlier request, which one of these records. */
const REQUESTS: ReadonlySet<Kind> = new Set(["revision", "deploymentStep"]);

/** Commits up to `afterIndex` are replayed from the log, and were recorded before. */
export function auditChanges(store: Store, afterIndex: number, record: (change: AuditedChange) => void): void {
  store.subscribe((commit) => {
    if (commit.version <= afterIndex) return;
    if (commit.author === undefined && !commit.events.some(({ kind }) => REQUESTS.has(kind))) return;
    for (const change of auditedChanges({ ...commit, view: store.view() })) record(change);
  });
}

function auditedChanges(commit: HistoricalCommit): readonly AuditedChange[] {
  const { atMs, author, events: changes, version } = commit;
  const events = commitEvents(commit).filter(({ attributes }) => attributes["by"] !== undefined);
  // A deploy's later states are outcomes, not requests.
  const requested = events.filter(
    ({ action, type }) => !CONSEQUENCES.has(type) && (type !== "stack" || action === "started"),
  );
  const standIn = author === undefined ? [] : events.filter(({ type }) => STAND_INS.has(type)).slice(0, 1);
  const secrets = new Map(changes.map((change) => [change.object.id, changedSecrets(change)]));
  const entries = (requested.length > 0 ? requested : standIn).map((event) =>
    describe(event, event.action === "update" ? (secrets.get(event.id) ?? []) : []),
  );
  if (entries.length === 0) entries.push(...serviceLogins(commit));
  entries.push(...storedVariables(commit));
  if (author !== undefined && changes.some(({ action, kind }) => kind === "userCa" && action !== "create"))
    entries.push({ ...splitAuthor(author), action: "update", target: "user CA", detail: "", isInStack: false });
  return entries.map((entry, place) => ({ ...entry, atMs, changeId: `${atMs}.${version}.${place}` }));
}

/** Events hide a service's registry credentials, but an update may change nothing else. */
function serviceLogins({ author, events, view }: HistoricalCommit): readonly Entry[] {
  return events.flatMap(({ action, kind, object }) => {
    if (author === undefined || kind !== "registryCredential" || action !== "create") return [];
    const spec = view.services.get(object.serviceId)?.spec;
    if (spec === undefined) return [];
    const [target, isInStack] = [`service ${spec.name}`, spec.labels[STACK_LABEL] !== undefined];
    return { ...splitAuthor(author), action: "login", target, detail: object.spec.registry, isInStack };
  });
}

/** Events hide a stack's variables, and they can change without a deploy. */
function storedVariables({ author, events }: HistoricalCommit): readonly Entry[] {
  return events.flatMap(({ action, kind, object }) =>
    author === undefined || kind !== "stackEnvironment"
      ? []
      : { ...splitAuthor(author), action, target: `variables ${object.stack}`, detail: "", isInStack: true },
  );
}

function describe({ action, attributes, id, type }: ClusterEvent, secrets: readonly string[]): Entry {
  const { by = "", name = "", operation, stack } = attributes;
  const changed = [attributes["changed"] ?? [], secrets].flat().join(" ");
  const facts = Object.entries(attributes).flatMap(([key, now]) => {
    const fact = key.replace(/\.new$/, "");
    return fact === key || fact === "updatestate" ? [] : `${fact} ${attributes[`${fact}.old`] ?? "none"} -> ${now}`;
  });
  const created = ["role", "image"].flatMap((key) =>
    attributes[key] === undefined ? [] : `${key} ${attributes[key]}`,
  );
  return {
    ...splitAuthor(by),
    action: type === "stack" && action === "started" ? (operation ?? action) : action,
    // A node that joins has no host name yet.
    target: `${type} ${name === "" && type === "node" ? id : name}`.trim(),
    detail: [...created, ...facts, ...(changed === "" ? [] : [`changed ${changed}`])].join(", "),
    isInStack: stack !== undefined || type === "stack",
  };
}
