// Keeps this node's lease and replicate jobs on disk, because a home freezes if they pause and no leader can resend them.
// Invariant: a job that has ended is gone from the file before any later job starts, so it cannot come back to undo that
// one. Where the disk fails, the state of the copies still rules it out.

import { mkdir, rm } from "node:fs/promises";
import { dirname } from "node:path";
import type { Clock } from "../../../proto/base/clock.ts";
import { syncDirectory, writeAtomic } from "../../../proto/base/durable.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { errorText, unlessErrno } from "../../../proto/base/errors.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { type VolumeJob, VolumeJobAssignment } from "../../../proto/gen/volume-jobs.ts";
import { isFinished } from "../../../proto/model/volume/jobs.ts";
import type { CopyState } from "../record.ts";
import type { JobOwner, JobStore } from "./assigned.ts";

const VERSION = 1;
const RETRY_MS = 10_000;

export interface StoredJobsOptions {
  readonly path: string;
  /** The state of this node's copy of a volume. */
  readonly copyNamed: (name: string) => Pick<CopyState, "epoch" | "state"> | undefined;
  /** Whether this node is the home under this lease, which the leader may have as armed. */
  readonly holdsLease: (id: string) => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface JobFile {
  readonly nodeId: string;
  /** By job ID, a VolumeJobAssignment in base64. */
  readonly jobs: Readonly<Record<string, string>>;
}

export class StoredJobs implements JobStore {
  readonly #options: StoredJobsOptions;
  /** What the file has, or undefined if that is unknown. */
  #written: JobFile | undefined;
  #desired: JobFile | undefined;
  /** Serializes access to the file. It never rejects. */
  #last: Promise<unknown> = Promise.resolve();
  #isRetrying = false;

  constructor(options: StoredJobsOptions) {
    this.#options = options;
  }

  async load({ nodeId }: JobOwner): Promise<readonly VolumeJobAssignment[]> {
    const { logger, path } = this.#options;
    const onDamaged = (error: unknown): undefined => {
      logger.warn("ignoring the stored volume jobs", { error: errorText(error) });
    };
    const decode = (file: JobFile): readonly VolumeJobAssignment[] => {
      const all = Object.values(file.jobs).map((text) => VolumeJobAssignment.decode(Buffer.from(text, "base64")));
      this.#written = { nodeId: file.nodeId, jobs: file.jobs };
      return file.nodeId === nodeId ? all : [];
    };
    const read = this.#last.then(() => {
      // The node may have left a cluster since the last write, which deletes the file.
      this.#written = undefined;
      return readJsonFile(path, { decode, onDamaged, versionMax: VERSION }).catch(onDamaged);
    });
    this.#last = read;
    return ((await read) ?? []).filter(({ job }) => job !== undefined && this.#applies(job, nodeId));
  }

  save(assignments: readonly VolumeJobAssignment[], owner: JobOwner): Promise<unknown> {
    const encode = (each: VolumeJobAssignment): readonly [string, string] => [
      each.job?.id ?? "",
      Buffer.from(VolumeJobAssignment.encode(each).finish()).toString("base64"),
    ];
    this.#desired = { nodeId: owner.nodeId, jobs: Object.fromEntries(resumable(assignments).map(encode)) };
    return this.#flush(owner);
  }

  #flush(owner: JobOwner): Promise<unknown> {
    const { clock, logger } = this.#options;
    const retry = async (): Promise<void> => {
      this.#isRetrying = true;
      await clock.sleep(RETRY_MS, owner.signal).finally(() => (this.#isRetrying = false));
      await this.#flush(owner);
    };
    this.#last = this.#last
      .then(() => this.#write())
      .catch((error: unknown) => {
        if (this.#isRetrying) return;
        logger.warn("failed to store the volume jobs; retrying", { error: errorText(error) });
        // It rejects only when the node stops or leaves.
        retry().catch(() => undefined);
      });
    return this.#last;
  }

  async #write(): Promise<void> {
    const { path } = this.#options;
    const [before, after] = [this.#written, this.#desired];
    if (after === undefined || equalValues(before, after)) return;
    if (Object.keys(after.jobs).length === 0) return this.#remove(after);
    try {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      await writeAtomic(path, JSON.stringify({ version: VERSION, ...after }), { sync: true });
      this.#written = after;
    } catch (error) {
      // A removal works on a full disk too, but a file that only lacks some jobs is better than none.
      if (before === undefined || Object.keys(before.jobs).some((id) => !(id in after.jobs))) await this.#remove(after);
      throw error;
    }
  }

  async #remove({ nodeId }: JobFile): Promise<void> {
    const { path } = this.#options;
    this.#written = undefined;
    await rm(path, { force: true });
    await syncDirectory(dirname(path)).catch(unlessErrno("ENOENT"));
    this.#written = { nodeId, jobs: {} };
  }

  /** Whether the copies are still as the job found them. One that was promoted, replaced or removed ends it. */
  #applies({ id, nodeId: runner, volume: name, work }: VolumeJob, nodeId: string): boolean {
    const { copyNamed, holdsLease } = this.#options;
    if (work?.$case !== "lease" && work?.$case !== "replicate") return false;
    // A home that has disarmed its lease runs freely, and taking it up again could only freeze it.
    if (work.$case === "lease" && runner !== nodeId) return holdsLease(id);
    const states = runner === nodeId ? ["replica"] : ["active", "sealed"];
    const volumes = [{ name, epoch: work.value.epoch }, ...(work.$case === "lease" ? work.value.others : [])];
    return volumes.every((volume) => {
      const copy = copyNamed(volume.name);
      return copy !== undefined && states.includes(copy.state) && copy.epoch === volume.epoch;
    });
  }
}

/** A lease that the leader is letting expire may already count as expired there, so only the leader can resume it. */
function resumable(assignments: readonly VolumeJobAssignment[]): readonly VolumeJobAssignment[] {
  const expiring = assignments.flatMap(({ job }) => (job?.work?.$case === "expireLease" ? job.work.value.leaseId : []));
  return assignments.flatMap(({ job, peerAddr, peerName }) => {
    const isLasting = job?.work?.$case === "lease" || job?.work?.$case === "replicate";
    if (!isLasting || isFinished(job) || expiring.includes(job.id)) return [];
    return { ...VolumeJobAssignment.create({ peerAddr, peerName }), job };
  });
}
