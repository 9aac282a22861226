// The alert that no leader can raise: each manager says by itself that it has been without one for longer than elections take.

import { createHash } from "node:crypto";
import type { Clock } from "../../proto/base/clock.ts";
import { Alert } from "../../proto/gen/alerts.ts";
import { nodeName } from "../control/node-name.ts";
import type { GroupLog } from "../group-log.ts";
import { noLeader } from "../no-leader.ts";
import type { Store } from "../store/store.ts";
import type { News } from "./message.ts";

export interface QuorumOptions {
  readonly log: GroupLog;
  readonly store: Store;
  readonly clock: Clock;
}

/** For so long there is no leader, or one again, before it is said. */
const STEADY_MS = 15_000;

/** The answer ends it. */
export function watchQuorum(options: QuorumOptions, tell: (alert: Alert, status: News["status"]) => void): () => void {
  const { clock, log, store } = options;
  let firing: Alert | undefined;
  let cancel: (() => void) | undefined;
  const turn = (): void => {
    cancel = undefined;
    const alert = firing ?? noQuorum(options);
    firing = firing === undefined ? alert : undefined;
    tell(alert, firing === undefined ? "resolved" : "firing");
  };
  const look = (): void => {
    const isLost = store.view().webhooks.count() > 0 && !log.isRemoved && log.status().leader === undefined;
    if (isLost !== (firing !== undefined)) cancel ??= clock.after(STEADY_MS, turn);
    else {
      cancel?.();
      cancel = undefined;
    }
  };
  const ends = [
    log.subscribe(look),
    store.subscribe(({ events }) => {
      if (events.some(({ kind }) => kind === "webhook")) look();
    }),
  ];
  look();
  return () => {
    for (const end of ends) end();
    cancel?.();
  };
}

/** An id that is the same for the same parts. */
export function derivedId(parts: readonly unknown[]): string {
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, 25);
}

function noQuorum({ clock, log, store }: QuorumOptions): Alert {
  const view = store.view();
  const nameOf = (id: string): string => {
    const node = view.nodes.get(id);
    return node === undefined ? id : nodeName(node);
  };
  return Alert.create({
    // Neither changes without a quorum, so managers that stopped at the same entry agree on it.
    id: derivedId([view.clusters.all()[0]?.id, log.status().term, view.version]),
    meta: { createdAtMs: clock.now() - STEADY_MS },
    event: "no-quorum",
    objectType: "node",
    objectId: log.self.nodeId,
    objectName: nameOf(log.self.nodeId),
    reason: noLeader(log.members(), nameOf).message,
  });
}
