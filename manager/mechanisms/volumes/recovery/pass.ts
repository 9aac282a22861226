// Carries out a recovery: new nodes take the settings of the lost ones, and each volume is restored once a node fits.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import type { LostNode, Recovery } from "../../../../proto/gen/recovery.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { isAwaited, isRecovering, recoveryOf } from "../../../../proto/model/recovery.ts";
import type { NewId, Pass } from "../../passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { advanceVolume } from "./step.ts";

/**
 * A new node inherits the labels of the lost node with its host name. Any node can claim any host name, and labels
 * decide which tasks it gets, so this ends this long after the recovery began, or when the recovery is over if that is
 * later.
 */
const INHERIT_MS = 86_400_000;
/** The most changes that one step writes: a restore, its jobs, and a home that moves. */
const STEP_CHANGES_MAX = 8;
/** Tasks also decide whether a node fits, but they change too often to check each time. */
const RECHECK_MS = 10_000;

const WATCHED_KINDS: ReadonlySet<string> = new Set(["cluster", "node", "service", "volume", "volumeRestore"]);

export class ClusterRecoveryPass implements Pass {
  readonly name = "recovery";
  readonly #newId: NewId;
  #nextAtMs: UnixMs | null = null;
  #ranAtMs = 0;
  #isWaiting = false;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe({ kind }: StoreEvent): void {
    if (WATCHED_KINDS.has(kind)) this.#nextAtMs = 0;
    else if (kind === "task" && this.#isWaiting) this.#nextAtMs ??= this.#ranAtMs + RECHECK_MS;
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    if (now < (this.#nextAtMs ?? Infinity)) return this.#nextAtMs;
    this.#nextAtMs = this.#advance(tx, now, limit) ? null : now;
    this.#ranAtMs = now;
    this.#isWaiting = isRecovering(tx);
    return this.#nextAtMs;
  }

  /** Returns false if the transaction is full. */
  #advance(tx: WriteTx, now: UnixMs, limit: number): boolean {
    const recovery = recoveryOf(tx);
    if (recovery === undefined) return true;
    const mayInherit = now < recovery.startedAtMs + INHERIT_MS || isRecovering(tx);
    if (!mayInherit && !recovery.volumes.some(isAwaited)) return true;
    const hasRoom = (): boolean => tx.fits(limit - STEP_CHANGES_MAX, tx.clusters.all());
    const nodes = new Map(tx.nodes.all().map((node) => [node.description.hostname, node]));
    const lostNodes = recovery.lostNodes.filter((lost) => {
      const node = mayInherit ? nodes.get(lost.hostname) : undefined;
      if (node === undefined || !hasRoom()) return true;
      tx.nodes.update(withSettings(node, lost));
      return false;
    });
    const step = { tx, newId: this.#newId, sinceMs: recovery.startedAtMs };
    const volumes = recovery.volumes.map((each) => (isAwaited(each) && hasRoom() ? advanceVolume(step, each) : each));
    const isDone = hasRoom();
    setRecovery(tx, { ...recovery, lostNodes, volumes });
    return isDone;
  }
}

export function setRecovery(tx: WriteTx, recovery: Recovery): void {
  for (const cluster of tx.clusters.all())
    if (!equalValues(cluster.recovery, recovery)) tx.clusters.update({ ...cluster, recovery });
}

/** What the join specified takes precedence. The role is always the join token's. */
function withSettings(node: NormalizedNode, { spec: lost = node.spec }: LostNode): NormalizedNode {
  const { spec } = node;
  const { availability } = spec.availability === NodeSpec_Availability.ACTIVE ? lost : spec;
  const labels = { ...lost.labels, ...spec.labels };
  return { ...node, spec: { ...spec, availability, labels, relay: spec.relay ?? lost.relay } };
}
