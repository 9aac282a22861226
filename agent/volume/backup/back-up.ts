// The backup job: gives restic a volume as it is at one instant.

import { runCommand } from "../../../native/index.ts";
import { withDeadline } from "../../../proto/base/abort.ts";
import { assert } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { containerIdOf } from "../../../proto/base/container-id.ts";
import { errorText, hasReason, preconditionError } from "../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { TaskCommand } from "../../../proto/gen/volume-jobs.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { sizedOptions } from "../../../proto/model/volume/sized.ts";
import { packList } from "../carried-list.ts";
import { checkCopyable } from "../copies.ts";
import { type VolumeRecord, copyOf } from "../record.ts";
import { checkStack } from "../request.ts";
import { identify } from "../restic/keys.ts";
import type { Remote, Restic } from "../restic/restic.ts";
import { createSnapshot } from "../restic/snapshots.ts";
import { resticMinor } from "../restic/version.ts";
import type { Writer } from "../rsync/freeze.ts";
import type { JobHandler, JobResult, JobRun, VolumeCopies, WithSnapshot } from "../types.ts";
import { type Files, readInPlace } from "./in-place.ts";
import { survey } from "./losses.ts";
import { FILES_DIR, LIST_FILE, MANIFEST_FILE, type Manifest } from "./manifest.ts";

const OUTPUT_CHARS_MAX = 300;

interface PreCommandDeps {
  readonly containers: () => readonly Pick<Writer, "running">[];
  readonly clock: Clock;
}

export interface BackupDeps extends PreCommandDeps {
  readonly restic: Restic;
  readonly copies: Pick<VolumeCopies, "find" | "pinned" | "whileIdle">;
  /** For plain and sized volumes alike. */
  readonly withSnapshot: WithSnapshot;
  readonly hostname: () => string;
}

interface Source extends Files {
  readonly record: VolumeRecord;
  readonly list: string | undefined;
  readonly node: string;
  readonly clusterId: string;
}

export function backupHandler(deps: BackupDeps): JobHandler {
  return {
    async run(run) {
      const remote = remoteOf(deps.restic, run);
      const { job, signal } = run;
      assert(job.work?.$case === "backup", "the backup handler gets only backup jobs");
      const { clusterId, preCommand, stack } = job.work.value;
      const current = (): VolumeRecord => checked(deps.copies.find(job.volume).record, stack);
      current();
      // A destination that this node cannot use must not cost the containers a freeze.
      await identify(remote, signal);
      if (preCommand !== undefined) await runPreCommand(deps, preCommand, signal);
      const store = async (files: Files): Promise<JobResult> => {
        const record = current();
        const list = await packList({ record, path: deps.copies.find(job.volume).path });
        return backUp(remote, { ...files, record, list, node: deps.hostname(), clusterId }, run);
      };
      const source = { copies: deps.copies, name: job.volume };
      const inPlace = await readInPlace(source, store, signal);
      if (inPlace !== undefined) return inPlace;
      try {
        return await deps.withSnapshot(job.volume, (dir) => store({ dir, signal }), signal);
      } catch (error) {
        if (!hasReason(error, "no-space")) throw error;
        const withoutCopy = await readInPlace({ ...source, evenIfUsed: true }, store, signal);
        if (withoutCopy === undefined) throw error;
        return withoutCopy;
      }
    },
  };
}

export function remoteOf(restic: Restic, { repository }: JobRun): Remote {
  if (repository === undefined) throw preconditionError("the backup destination no longer exists; add it again");
  return { restic, repository };
}

/** An outdated copy must not become the newest backup. */
function checked(record: VolumeRecord, stack: string): VolumeRecord {
  if (stack !== "") checkStack(record, stack);
  checkCopyable(record);
  const { state } = copyOf(record);
  if (state === "active") return record;
  throw preconditionError(
    `this node's copy of volume ${record.name} is not the current one (${state}); try again once the volume has a home`,
  );
}

async function backUp(
  remote: Remote,
  { clusterId, dir, list, node, record, signal, verify }: Source,
  { progress }: JobRun,
): Promise<JobResult> {
  const { labels, name, options } = record;
  const {
    allocatedBytes,
    entries,
    sizeBytes,
    warnings: losses,
  } = await survey(dir, await resticMinor(remote, signal), signal);
  const manifest: Manifest = { name, labels, options, allocatedBytes, ...(list !== undefined && { hasList: true }) };
  progress({ doneBytes: 0, totalBytes: sizeBytes });
  const snapshotId = await createSnapshot(
    remote,
    {
      description: {
        volume: name,
        stack: labels[STACK_LABEL] ?? "",
        node,
        clusterId,
        series: remote.repository.series,
        sizeBytes,
        entries,
        capacityBytes: sizedOptions(options)?.capacityBytes ?? 0,
      },
      mounts: [{ source: dir, target: `/${FILES_DIR}` }],
      files: { [MANIFEST_FILE]: JSON.stringify(manifest), ...(list !== undefined && { [LIST_FILE]: list }) },
      verify,
      onWaiting: (error) => progress({ error }),
      onProgress: (doneBytes) => progress({ doneBytes: Math.min(doneBytes, sizeBytes) }),
    },
    signal,
  );
  const warnings = entries === 0 ? [asWarning("backup-empty", `volume ${name} is empty`)] : losses;
  return { snapshotId, doneBytes: sizeBytes, totalBytes: sizeBytes, warnings };
}

/** Runs a schedule's command, such as a database dump, in the task that uses the volume. */
async function runPreCommand(
  { clock, containers }: PreCommandDeps,
  { args, taskId, timeoutMs }: TaskCommand,
  signal: AbortSignal,
): Promise<void> {
  const id = containerIdOf(taskId);
  const container = containers()
    .map((each) => each.running())
    .find((each) => each?.id === id);
  if (container === undefined)
    throw preconditionError("the pre-backup command cannot run, because its task has stopped");
  let output = "";
  const onOutput = (chunk: Buffer): void => {
    output = (output + chunk.toString()).slice(-OUTPUT_CHARS_MAX);
  };
  const deadline = { clock, ms: timeoutMs, what: "it", parent: signal };
  const failure = await withDeadline(deadline, (soon) => runCommand(container, { args, onOutput }, soon)).then(
    (code) => (code === 0 ? undefined : `exited with code ${code}`),
    (error: unknown) => `failed: ${errorText(error)}`,
  );
  signal.throwIfAborted();
  if (failure === undefined) return;
  const detail = sanitizeLine(output.trim());
  throw preconditionError(`the pre-backup command ${failure}${detail === "" ? "" : `: ${detail}`}`);
}
