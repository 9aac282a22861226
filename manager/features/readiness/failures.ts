// Condenses the scenarios of `whatif --each` into one risk per object that a single failure would take away, and
// lists the volumes whose automatic failover would not work.

import type { Risk } from "../../../proto/gen/readiness.ts";
import { type Impact, Impact_Outcome, type Scenario } from "../../../proto/gen/whatif.ts";
import { isUnprotected, onePerGroup, protectionNote } from "../../../proto/model/volume/protection.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { whyLost } from "../../mechanisms/volumes/remedies/remedies.ts";
import { promotable } from "../../mechanisms/volumes/replicas/promotion.ts";
import { named, unprotected } from "./risk.ts";

export function failureRisks(view: ReadTx, scenarios: readonly Scenario[]): readonly Risk[] {
  const found = scenarios.flatMap((scenario) => causes(view, scenario).map((each) => ({ ...each, on: scenario.name })));
  const groups = Map.groupBy(found, ({ kind, name, objectId }) =>
    name === kind && (objectId === "" || kind === "relay") ? kind : `${kind}/${name}`,
  );
  return [...groups].flatMap(([id, [first, ...rest]]) => {
    if (first === undefined) return [];
    const others = rest.map(({ on }) => on).filter((on) => on !== first.on);
    const also = others.length === 0 ? "" : ` (or ${named(others)})`;
    return unprotected(`whatif/${id}`, {
      detail: `if ${first.on} fails${also}: ${first.detail}`,
      remedy: first.remedy,
    });
  });
}

/** Unlike the alert of the same name, it allows no time for a planned operation. */
export function failoverRisks(view: ReadTx): readonly Risk[] {
  return onePerGroup(view.volumes.all().filter(isUnprotected)).map((home) =>
    unprotected(`volume-unprotected/${home.name}`, {
      detail: protectionNote(home) ?? "",
      remedy: "correct the cause, or wait if the volume was just created or moved, or a node restarted",
    }),
  );
}

/** Leaves out services whose cause has its own line, and volumes that have all the protection there is. */
function causes(view: ReadTx, { impacts, nodeIds }: Scenario): readonly Impact[] {
  const serious = impacts.filter(({ kind, outcome }) => outcome === Impact_Outcome.LOST || kind === "capacity");
  const explains = ({ kind, objectId }: Impact, service: Impact): boolean =>
    kind === "quorum" ||
    (kind !== "service" && objectId === service.objectId) ||
    view.volumes.get(objectId)?.homeOf.includes(service.name) === true;
  const canFailOver = ({ objectId }: Impact): boolean => {
    const home = view.volumes.get(objectId);
    // It is reported as protected, and yet this failure takes it away.
    if (home?.protection?.problem === "") return false;
    // A task that does not wait for the failover starts without its data.
    const waits = impacts.every(
      ({ kind, name, tasksAfter, tasksBefore }) =>
        kind !== "service" || home?.homeOf.includes(name) !== true || tasksAfter < tasksBefore,
    );
    const replicas = home === undefined ? [] : promotable(view, home);
    return waits && replicas.some((copy) => !nodeIds.includes(copy.nodeId) && whyLost(view, copy) === undefined);
  };
  return serious.filter((impact) =>
    impact.kind === "service" ? !serious.some((other) => explains(other, impact)) : !canFailOver(impact),
  );
}
