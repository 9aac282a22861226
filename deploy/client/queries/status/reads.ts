// Makes the reads behind a status, all at once. One that fails or is late is named, and does not hold up the others.

import { abortable, childSignal, withDeadline } from "../../../../proto/base/abort.ts";
import { SwarmError, errorText, hasReason, isSwarmError, unavailable } from "../../../../proto/base/errors.ts";
import type { ActiveAlert } from "../../../../proto/gen/alerts.ts";
import type { ListNodesResponse } from "../../../../proto/gen/control.ts";
import { type StatsMessage, StatsRequest } from "../../../../proto/gen/figures.ts";
import type { Operation } from "../../../../proto/gen/operations.ts";
import type { Release } from "../../../../proto/gen/releases.ts";
import { VERSION } from "../../../../proto/model/levels.ts";
import { isDown, nodeName } from "../../../../proto/model/node.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { OperationClient } from "../../operation.ts";
import { listOperations } from "../operations.ts";
import { listReleases } from "../releases.ts";
import { type Routing, fetchRouting } from "../routes.ts";
import { MutableSnapshot, type Snapshot } from "../snapshot.ts";
import { type ClusterStats, aggregateStats } from "../stats.ts";

type Reader = Pick<OperationClient, "clock" | "control" | "signal">;

/** What the leader and the nodes report beyond the stored state. A read that did not answer is absent. */
export interface Reports {
  readonly nodes?: ListNodesResponse | undefined;
  readonly routing?: Routing | undefined;
  readonly alerts?: readonly ActiveAlert[] | undefined;
  readonly operations?: readonly Operation[] | undefined;
  readonly releases?: readonly Release[] | undefined;
  /** Of the nodes that answered. */
  readonly stats?: ClusterStats | undefined;
  readonly unknown: readonly Unknown[];
}

export interface Unknown {
  /** "routes", "node w1" */
  readonly what: string;
  readonly reason: string;
}

const KINDS = ["node", "service", "task", "deployment", "volume", "volumeJob", "backupState", "restoreTest"];
/** Longer than a manager waits for a leader, so that a lost quorum is reported as such. */
const STATE_MS = 10_000;
/** How long the other reads may take after the state has arrived. Older nodes measure their stats for a second. */
const GRACE_MS = { usual: 500, olderNodes: 1_500 } as const;
const STATS = StatsRequest.create({ withServices: true, recent: true });
const SILENT = "it did not answer in time";

export async function readSnapshot({ clock, control, signal: parent }: Reader): Promise<Snapshot> {
  const read = async (signal: AbortSignal): Promise<Snapshot> => {
    const snapshot = new MutableSnapshot();
    const request = { kinds: KINDS, serviceId: "", includePresent: true };
    for await (const { changes } of (await control()).watch(request, { signal })) {
      if (changes.length === 0) return snapshot;
      for (const change of changes) snapshot.apply(change);
    }
    throw unavailable("the daemon ended the watch");
  };
  return withDeadline({ clock, ms: STATE_MS, what: "reading the cluster's state", parent }, (signal) =>
    abortable(read(signal), signal),
  );
}

/** Throws the error of `state`, whose arrival starts the time limit. */
export async function readReports(client: Reader, state: Promise<Snapshot>): Promise<Reports> {
  const { clock } = client;
  const startMs = clock.monotonicMs();
  using reads = childSignal(client.signal);
  const { signal } = reads;
  const reader = { control: client.control, signal };
  const unknown: Unknown[] = [];
  const attempt = <T>(what: string, read: () => Promise<T>): Promise<T | undefined> =>
    abortable(read(), signal).catch((error: unknown) => {
      // A leader of the preceding release has no releases or list of operations, so nothing is hidden.
      if (!hasReason(error, "unimplemented"))
        unknown.push({ what, reason: isSwarmError(error, "DeadlineExceeded") ? SILENT : errorText(error) });
      return undefined;
    });
  const messages: StatsMessage[] = [];
  const all = Promise.all([
    attempt("nodes", async () => collectPages((await client.control()).listNodes({ filters: [] }, { signal }))),
    attempt("routes", () => fetchRouting(reader, [])),
    attempt("alerts", async () => (await collectPages((await client.control()).listAlerts({}, { signal }))).alerts),
    attempt("operations", () => listOperations(reader)),
    attempt("releases", () => listReleases(reader)),
    attempt("stats", async () => {
      for await (const message of (await client.control()).stats(STATS, { signal })) messages.push(message);
    }),
  ]);
  const stop = (): void => reads.abort(new SwarmError("DeadlineExceeded", SILENT));
  let cancel: (() => void) | undefined;
  try {
    const up = [...(await state).nodes.values()].filter((node) => !isDown(node));
    const isMixed = up.some(({ description }) => description.engineVersion !== VERSION);
    // A slow connection or a busy leader delays the other reads as much as the state.
    cancel = clock.after(GRACE_MS[isMixed ? "olderNodes" : "usual"] + clock.monotonicMs() - startMs, stop);
    const [nodes, routing, alerts, operations, releases] = await all;
    client.signal.throwIfAborted();
    const answered = new Set(messages.flatMap(({ figures, nodeId }) => (figures.length > 0 ? nodeId : [])));
    const silent = messages.length === 0 ? [] : up.filter(({ id }) => !answered.has(id));
    return {
      nodes,
      routing,
      alerts,
      operations,
      releases,
      stats: messages.length === 0 ? undefined : aggregateStats(messages, STATS),
      unknown: [
        ...unknown.filter(({ what }) => what !== "stats" || messages.length === 0),
        ...silent.map((node) => ({ what: `node ${nodeName(node)}`, reason: SILENT })),
      ],
    };
  } finally {
    cancel?.();
    stop();
  }
}
