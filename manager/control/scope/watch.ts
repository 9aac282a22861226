// Limits a watch to what its user may know of. An object that leaves their view is reported as removed, and one that
// enters it as created.

import { equalValues } from "../../../proto/base/equal.ts";
import { unavailable } from "../../../proto/base/errors.ts";
import type { WatchRequest } from "../../../proto/gen/control.ts";
import { type StoreEvent, createdEvent } from "../../persistence/store/events.ts";
import { KIND_NAMES } from "../../persistence/store/kinds.ts";
import { type Scope, isClusterWide, referencesOf } from "../../lifecycle/users/scope/scope.ts";
import { scopedView } from "../../lifecycle/users/scope/scoped-view.ts";

type Select = (events: readonly StoreEvent[]) => readonly StoreEvent[];

/** The result throws Unavailable once the user's access has changed, so that the client lists again. */
export function scopedChanges(scope: Scope, { includePresent }: WatchRequest): Select {
  const { user, view } = scope;
  /** The last version that the watcher got of each object. */
  const shown = new Map<string, StoreEvent>();
  const keyOf = ({ kind, object }: StoreEvent): string => `${kind} ${object.id}`;
  const sees = ({ kind, object }: StoreEvent): boolean => scope.sees(kind, object);
  const selectOne = (event: StoreEvent): readonly StoreEvent[] => {
    if (isClusterWide(event.kind)) return [event];
    const [key, isRemoved] = [keyOf(event), event.action === "remove"];
    const [last, isSeen] = [shown.get(key), sees(event)];
    if (isSeen && !isRemoved) shown.set(key, event);
    else shown.delete(key);
    if (isSeen) return [event];
    return last === undefined ? [] : [{ ...last, action: "remove" }];
  };
  /** Whether it may have changed what the user sees of other objects. */
  const affectsOthers = (event: StoreEvent): boolean => {
    if (event.kind === "volume") return event.old !== undefined && scope.sees("volume", event.old) !== sees(event);
    if (event.kind !== "service" || event.old?.spec === event.object.spec) return false;
    const [before, after] = [event.old, event.object].map((service) =>
      service !== undefined && scope.sees("service", service)
        ? [referencesOf(view, service), service.spec.task.container.mounts]
        : undefined,
    );
    return !equalValues(before, after);
  };
  const catchUp = (): readonly StoreEvent[] => {
    const scoped = scopedView(scope);
    const present = KIND_NAMES.filter((kind) => !isClusterWide(kind)).flatMap((kind) =>
      scoped[`${kind}s`].all().map((object) => createdEvent(kind, object)),
    );
    const gone = [...shown.values()].filter((event) => !sees(event));
    return [...gone, ...present.filter((event) => !shown.has(keyOf(event)))].flatMap(selectOne);
  };
  return (events) => {
    const { allow, role, stacks } = view.users.get(user.id)?.spec ?? {};
    if (!equalValues([allow, role, stacks], [user.spec.allow, user.spec.role, user.spec.stacks]))
      throw unavailable(`the access of user ${user.spec.name} has changed; list and watch again`);
    const selected = events.flatMap(selectOne);
    return includePresent && events.some(affectsOthers) ? [...selected, ...catchUp()] : selected;
  };
}
