// The no-quorum alert. There is no leader to raise it, so each manager raises it after going without a leader for
// longer than an election takes.

import { createHash } from "node:crypto";
import type { Clock, UnixMs } from "../../../proto/base/clock.ts";
import { Alert } from "../../../proto/gen/alerts.ts";
import { nodeNameOf } from "../../../proto/model/node.ts";
import type { GroupLog } from "../../persistence/replication/group-log.ts";
import { noLeaderError } from "../../persistence/replication/no-leader.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { AlertNotification } from "./message.ts";

export interface Outage {
  readonly id: string;
  readonly sinceMs: UnixMs;
}

export interface QuorumOptions {
  readonly log: GroupLog;
  readonly store: Store;
  readonly clock: Clock;
  /**
   * An outage left unresolved by an earlier run. It is resolved or fired again, since its message may not have been
   * sent.
   */
  readonly unresolved: Outage | undefined;
}

/** How long the leader must be missing, or back, before that is reported. */
const STEADY_MS = 15_000;

/** Returns a function that stops watching. */
export function watchQuorum(
  options: QuorumOptions,
  notify: (
    notification: Pick<AlertNotification, "status"> & { readonly alert: Alert; readonly outage: Outage },
  ) => void,
): () => void {
  const { clock, log, store } = options;
  let open = options.unresolved;
  let reported: AlertNotification["status"] | undefined = open === undefined ? "resolved" : undefined;
  let seen: AlertNotification["status"] | undefined = reported;
  let cancel: (() => void) | undefined;
  const turn = (status: AlertNotification["status"]): void => {
    const outage = open ?? newOutage(options);
    open = status === "firing" ? outage : undefined;
    reported = status;
    notify({ alert: noQuorum(options, outage, status), outage, status });
  };
  const check = (): void => {
    const isLost = store.view().webhooks.count() > 0 && !log.isRemoved && log.status().leader === undefined;
    const status = isLost ? "firing" : "resolved";
    if (status === seen) return;
    seen = status;
    cancel?.();
    cancel = status === reported ? undefined : clock.after(STEADY_MS, () => turn(status));
  };
  const ends = [
    log.subscribe(check),
    store.subscribe(({ events }) => {
      if (events.some(({ kind }) => kind === "webhook")) check();
    }),
  ];
  check();
  return () => {
    for (const end of ends) end();
    cancel?.();
  };
}

/** Derives a deterministic id from the parts. */
export function derivedId(parts: readonly unknown[]): string {
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, 25);
}

function newOutage({ clock, log, store }: QuorumOptions): Outage {
  const { clusters, version } = store.view();
  // Neither term nor version changes without a quorum, so managers that stopped at the same entry derive the same id.
  return { id: derivedId([clusters.all()[0]?.id, log.status().term, version]), sinceMs: clock.now() - STEADY_MS };
}

function noQuorum({ log, store }: QuorumOptions, outage: Outage, status: AlertNotification["status"]): Alert {
  const view = store.view();
  const nameOf = (id: string): string => nodeNameOf(view.nodes, id);
  return Alert.create({
    id: outage.id,
    meta: { createdAtMs: outage.sinceMs },
    event: "no-quorum",
    objectType: "node",
    objectId: log.self.nodeId,
    objectName: nameOf(log.self.nodeId),
    reason: status === "firing" ? noLeaderError(log, nameOf, view.clusters.all()[0]).message : "",
  });
}
