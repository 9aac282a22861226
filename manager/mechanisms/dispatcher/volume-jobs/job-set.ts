// Tracks the volume jobs sent to one agent, and computes the changes that bring it up to date. Progress is not sent
// back.

import { equalValues } from "../../../../proto/base/equal.ts";
import { type AssignmentChange, AssignmentChange_Action } from "../../../../proto/gen/dispatcher.ts";
import { VolumeJob, VolumeJobAssignment, VolumeJobStatus } from "../../../../proto/gen/volume-jobs.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import { restoreHoldOf } from "../../../../proto/model/restore.ts";
import { isFinished, stagedIdOf } from "../../../../proto/model/volume/jobs.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { natAdvice } from "../../../../proto/model/network/tunnel-use.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { repositoryForRun } from "../../volumes/backups/series.ts";
import type { ImageSources } from "../images/sources.ts";
import type { Session } from "../session.ts";

const { REMOVE, UPDATE } = AssignmentChange_Action;
const LISTENER_OFF = "its daemon does not listen for other nodes; start it without --image-port 0";

/** Nodes serve volumes on the port at which they serve images. */
export type PeerEndpoints = Pick<ImageSources, "addressOf" | "problems" | "takesPart">;

interface Assigned {
  readonly jobs: ReadonlyMap<string, VolumeJobAssignment>;
  readonly stagedIds: readonly string[];
}

const NOTHING: Assigned = { jobs: new Map(), stagedIds: [] };

export class VolumeJobSet {
  readonly #session: Session;
  readonly #peers: PeerEndpoints | undefined;
  #sent = NOTHING;
  /** The session's `volumeJobsVersion` at which `#sent` was last known to be current. */
  #version = -1;

  constructor(session: Session, peers: PeerEndpoints | undefined) {
    this.#session = session;
    this.#peers = peers;
  }

  isCurrent(view: ReadTx): boolean {
    const { volumeJobsVersion } = this.#session;
    if (this.#version !== volumeJobsVersion && difference(this.#sent, this.#desired(view)).length > 0) return false;
    this.#version = volumeJobsVersion;
    return true;
  }

  /**
   * Returns all changes since the last call. They must be sent in one message, because the node deletes a staged copy
   * as soon as no job names it.
   */
  changes(view: ReadTx): readonly AssignmentChange[] {
    if (this.#version === this.#session.volumeJobsVersion) return [];
    const before = this.#sent;
    this.#sent = this.#desired(view);
    this.#version = this.#session.volumeJobsVersion;
    return difference(before, this.#sent);
  }

  #desired(view: ReadTx): Assigned {
    const { nodeId, runsVolumeJobs } = this.#session;
    if (!runsVolumeJobs) return NOTHING;
    // A job from a restored backup may be long outdated, so it waits until the operator applies the backup.
    const heldBeforeMs = restoreHoldOf(view)?.restoredAtMs ?? 0;
    const isHeld = ({ meta }: NormalizedVolumeJob): boolean => meta.createdAtMs < heldBeforeMs;
    const own = view.volumeJobs.byNode(nodeId);
    const served = view.volumeJobs.byPeer(nodeId).filter((job) => !isFinished(job));
    const jobs = [...own, ...served].filter((job) => !isHeld(job));
    const activated = view.volumes.byNode(nodeId).map(({ activation }) => activation?.stagedId ?? "");
    return {
      jobs: new Map(jobs.map((job) => [job.id, this.#assignment(view, job)])),
      stagedIds: [...activated, ...own.filter(isHeld).map(stagedIdOf)].filter((id) => id !== "").sort(),
    };
  }

  #assignment(view: ReadTx, stored: NormalizedVolumeJob): VolumeJobAssignment {
    const { nodeId, peerNodeId, status, work } = stored;
    const job = {
      ...stored,
      meta: undefined,
      status: VolumeJobStatus.create(isFinished(stored) ? { state: status.state } : {}),
    };
    const bare = { ...VolumeJobAssignment.create(), job };
    if (nodeId !== this.#session.nodeId || isFinished(stored)) return bare;
    if (peerNodeId === "" && work !== undefined && "destinationId" in work.value) {
      const repository = view.backupDestinations.get(work.value.destinationId)?.repository;
      return { ...bare, repository: repository && repositoryForRun(repository, view.backupStates.get(stored.ownerId)) };
    }
    const peer = view.nodes.get(peerNodeId);
    if (peer === undefined) return bare;
    const peerAddr = this.#peers?.addressOf(peer) ?? "";
    const isOff = peerAddr === "" && this.#peers?.takesPart(peer.id) === true;
    const advice = peerAddr === "" ? undefined : natAdvice(view, { source: peer, target: view.nodes.get(nodeId) });
    const peerProblem = isOff ? (this.#peers.problems().get(peer.id) ?? LISTENER_OFF) : (advice ?? "");
    return { ...bare, peerAddr, peerName: nodeName(peer), peerProblem };
  }
}

function difference(before: Assigned, after: Assigned): readonly AssignmentChange[] {
  const changes: AssignmentChange[] = [];
  for (const id of before.jobs.keys()) {
    if (after.jobs.has(id)) continue;
    const value = VolumeJobAssignment.create({ job: VolumeJob.create({ id }) });
    changes.push({ action: REMOVE, item: { $case: "volumeJob", value } });
  }
  for (const [id, value] of after.jobs)
    if (!equalValues(before.jobs.get(id), value)) changes.push({ action: UPDATE, item: { $case: "volumeJob", value } });
  if (!equalValues(before.stagedIds, after.stagedIds))
    changes.push({ action: UPDATE, item: { $case: "stagedIds", value: { ids: after.stagedIds } } });
  return changes;
}

/** Returns the IDs of the nodes whose jobs the event may change. */
export function nodesAffectedBy({ action, kind, object, old }: StoreEvent, view: ReadTx): readonly string[] {
  if (kind === "volumeJob") return action === "update" && !isFinished(object) ? [] : [object.nodeId, object.peerNodeId];
  if (kind === "volume") return (object.activation ?? old?.activation) === undefined ? [] : [object.nodeId];
  if (kind === "node") return view.volumeJobs.byPeer(object.id).map(({ nodeId }) => nodeId);
  if (kind !== "backupDestination" && kind !== "cluster") return [];
  return view.volumeJobs.all().flatMap(({ nodeId, peerNodeId }) => [nodeId, peerNodeId]);
}
