// Checks that every change has an event and every event a change. The expected list is built from committed entries,
// without the event or history code, and compared with each manager's events at the end.

import { EventReader } from "../../manager/features/events/reader.ts";
import type { History } from "../../manager/features/history/types.ts";
import { KIND_NAMES } from "../../manager/persistence/store/kinds.ts";
import type { Store } from "../../manager/persistence/store/store.ts";
import type { ReadTx } from "../../manager/persistence/store/tx.ts";
import { type StoreChange, StoreChange_Action, StoreChanges } from "../../proto/gen/control.ts";
import type { ClusterEvent } from "../../proto/gen/events.ts";
import { Cluster, Node } from "../../proto/gen/objects.ts";
import { VolumeCopy } from "../../proto/gen/volumes.ts";
import { taskStateName } from "../../proto/model/task/state.ts";
import { expiryStatusOf } from "../../proto/model/service/expiry.ts";

/** The actions other than update. */
const VERBS: Readonly<Record<string, number>> = {
  create: StoreChange_Action.CREATE,
  "stack started": StoreChange_Action.CREATE,
  remove: StoreChange_Action.REMOVE,
  prune: StoreChange_Action.REMOVE,
  destroy: StoreChange_Action.REMOVE,
};

export class EventRecord {
  /** By index. */
  readonly #entries = new Map<
    number,
    { readonly atMs: number; readonly author: string | undefined; readonly lines: string }
  >();
  readonly #removedServices = new Set<string>();
  readonly #hidden = new Set<string>();
  readonly #taskStates = new Map<string, string>();
  /** By ID of a volume or a job, what it was last, apart from its progress. */
  readonly #outlines = new Map<string, string>();
  /** By index: the complete events, from the first manager that reported them. */
  readonly #told = new Map<number, string>();
  /** The term of the last leader that announced its election. */
  term = 0;
  /** The largest fraction of entries that a manager reported as a gap. */
  gapShare = 0;

  /** For a log that begins with these objects, which have no events. */
  static after(view: ReadTx): EventRecord {
    const record = new EventRecord();
    const objects = KIND_NAMES.flatMap(($case) => view[`${$case}s`].all().map((value) => ({ $case, value })));
    const changes = objects.map((object) => ({ action: StoreChange_Action.CREATE, object }) as StoreChange);
    record.add({ ...StoreChanges.create(), changes }, 0, () => "");
    record.#entries.clear();
    return record;
  }

  /** Called once per entry, in order. `leaderOf` gives a term's leader as the simulator saw it. */
  add({ atMs, author, changes, elected }: StoreChanges, index: number, leaderOf: (term: number) => string): void {
    const lines = changes
      .filter((change) => !this.#isSilent(change))
      .map(({ action, object }) => {
        const id = object?.value.id ?? "";
        const goes =
          object?.$case === "service" && (object.value.pendingDelete || action === StoreChange_Action.REMOVE);
        if (goes && !this.#removedServices.has(id)) {
          this.#removedServices.add(id);
          return `${id} is removed`;
        }
        if (object?.$case !== "task" || object.value.status === undefined) return `${action} ${id}`;
        const [old, state] = [this.#taskStates.get(id), taskStateName(object.value.status.state)];
        this.#taskStates.set(id, state);
        return old === undefined || old === state ? `${action} ${id}` : `${id} from ${old} to ${state}`;
      });
    if (elected !== undefined && elected.term > this.term) {
      this.term = elected.term;
      lines.push(`${leaderOf(elected.term)} leads in ${elected.term}`);
    }
    if (lines.length > 0) this.#entries.set(index, { atMs, author, lines: lines.join("; ") });
  }

  /**
   * Issuers, the credentials of services and the progress of jobs, replicas, expiries, the trash and upgrades
   * are left out, and so is the mark on a node that a deployer has used.
   */
  #isSilent({ action, object }: StoreChange): boolean {
    if (object?.$case === "registryCredential") {
      const { deploymentId, id, serviceId } = object.value;
      if (serviceId !== "" || deploymentId !== "") this.#hidden.add(id);
      return this.#hidden.has(id);
    }
    if (object?.$case === "node") {
      const { id, usedByDeployer } = object.value;
      const rest = Node.encode({ ...object.value, meta: undefined, usedByDeployer: undefined })
        .finish()
        .join();
      const wasUnmarked = this.#outlines.get(id) === `undefined ${rest}`;
      this.#outlines.set(id, `${usedByDeployer} ${rest}`);
      return wasUnmarked && usedByDeployer === true;
    }
    let outline: string;
    if (object?.$case === "volumeJob") outline = `${object.value.status?.state} ${object.value.status?.error}`;
    else if (object?.$case === "cluster" && object.value.maintenance !== undefined)
      outline = Cluster.encode({ ...object.value, meta: undefined, maintenance: undefined })
        .finish()
        .join();
    else if (object?.$case === "expiration") outline = `${object.value.renewals} ${expiryStatusOf(object.value)}`;
    else if (object?.$case === "trashItem") outline = String(object.value.isPurging);
    else if (object?.$case === "volume") {
      const { disk } = object.value;
      const refreshed = disk && { ...disk, replicatedAtMs: Math.sign(disk.replicatedAtMs) };
      outline = VolumeCopy.encode({ ...object.value, meta: undefined, disk: refreshed })
        .finish()
        .join();
    } else
      return ["issuer", "stackVersion", "stackEnvironment", "stackProject", "trashedObject"].includes(
        object?.$case ?? "",
      );
    const isSame = this.#outlines.get(object.value.id) === outline;
    this.#outlines.set(object.value.id, outline);
    const hasProgress = object.$case !== "volume" || object.value.disk !== undefined;
    return isSame && hasProgress && action === StoreChange_Action.UPDATE;
  }

  /** Returns undefined if the manager reports every event outside its declared gaps. */
  async problem({ history, store }: { readonly history: History; readonly store: Store }): Promise<string | undefined> {
    const { changedAtMs, version } = store;
    const { fromMs } = history.reach();
    const reader = new EventReader({ history, index: version, changedAtMs });
    const all = await Array.fromAsync(reader.past({ sinceMs: 0, untilMs: Infinity }, new AbortController().signal));
    const events = all.filter((told) => "index" in told).filter(({ type }) => type !== "maintenance");
    const stray = events.find(({ index }, at) => !this.#entries.has(index) || index < (events[at - 1]?.index ?? 0));
    if (stray !== undefined) return `an event without a change, or out of order: ${JSON.stringify(stray)}`;
    const byIndex = Map.groupBy(events, ({ index }) => index);
    const lacked = [...this.#entries.keys()].filter((index) => index <= version && !byIndex.has(index));
    this.gapShare = Math.max(this.gapShare, lacked.length / Math.max(1, this.#entries.size));
    let gapsLeft = all.filter((told) => !("index" in told)).length;
    let isInGap: boolean | undefined;
    for (const [index, { atMs, author, lines }] of this.#entries) {
      if (index > version) break;
      const told = byIndex.get(index);
      isInGap ??= atMs <= fromMs;
      if (told === undefined && !isInGap && gapsLeft-- === 0)
        return `no event, and no gap, for entry ${index}: ${lines}`;
      isInGap = told === undefined;
      if (told === undefined) continue;
      const toldLines = told
        .filter(({ action, type }) => type !== "update" && type !== "autoscale" && action !== "volume_warning")
        .map(lineOf)
        .join("; ");
      if (toldLines !== lines) return `"${toldLines}" for entry ${index}, which is "${lines}"`;
      if (
        told.some(
          ({ atUs, attributes }) =>
            Math.abs(atUs / 1_000 - atMs) >= 1 || (author !== undefined && attributes["by"] !== author),
        )
      )
        return `another time or author than entry ${index} has`;
      const whole = JSON.stringify(told);
      if ((this.#told.get(index) ?? whole) !== whole) return `other events than another manager: ${whole}`;
      this.#told.set(index, whole);
    }
    return undefined;
  }
}

function lineOf({ action, attributes, id, type }: ClusterEvent): string {
  if (type === "leader") return `${id} leads in ${attributes["term"] ?? ""}`;
  if (type === "service" && action === "remove") return `${id} is removed`;
  const old = attributes["state.old"];
  if (type === "task" && old !== undefined) return `${id} from ${old} to ${action}`;
  return `${VERBS[`${type} ${action}`] ?? VERBS[action] ?? StoreChange_Action.UPDATE} ${id}`;
}
