// Migrations from Docker as long operations. Only the CLI advances one, so a record that is not "done" may have been
// abandoned with its services stopped. It then blocks until a user follows its advice.

import { gunzipSync } from "node:zlib";
import { isMigrationRecord } from "../../../proto/model/migration-record.ts";
import type { NormalizedFile, NormalizedFileVersion } from "../../../proto/model/objects.ts";
import { versionId } from "../../../proto/model/secrets/files.ts";
import { type Described, type OperationSource, type Running, subject } from "../../operations/source.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

const RECORD_BYTES_MAX = 32 * 1_024 * 1_024;

/** The fields of deploy/migrate/record.ts that say how far a migration is. */
interface Progress {
  readonly stacks: readonly string[];
  readonly attemptId: string;
  readonly isReturning: boolean;
  readonly isDone: boolean;
}

/** A version's content never changes, and a waiting reboot asks twice a second. */
const decoded = new WeakMap<NormalizedFileVersion, Progress | undefined>();

export const dockerMigrations: OperationSource = {
  kind: "migration",
  running: (view) =>
    recordsIn(view).flatMap(([config, progress]) => {
      if (progress === undefined) return unreadable(config);
      if (progress.isDone) return [];
      const stacks = progress.stacks.join(" ");
      const advice = `if no "tsswarm migrate" is running, finish with "tsswarm migrate stack ${stacks}" or "tsswarm migrate back ${stacks}", or if Docker is gone, run "tsswarm config rm ${config.spec.name}"`;
      return { ...described(config, progress), waiting: 'the command "tsswarm migrate"', advice };
    }),
  // A failed attempt leaves no record, because its reversal replaces it.
  ended: (view) =>
    recordsIn(view).flatMap(([config, progress]) =>
      progress?.isDone === true ? { ...described(config, progress), outcome: "succeeded" as const } : [],
    ),
};

function described({ id, meta }: NormalizedFile, { attemptId, isReturning, stacks }: Progress): Described {
  return {
    key: `${id}/${attemptId}`,
    subjects: stacks.map((name) => subject("stack", name)),
    summary: `the migration of ${stacks.join(", ")} ${isReturning ? "back to" : "from"} Docker is not finished`,
    startedAtMs: isReturning ? undefined : meta.createdAtMs,
  };
}

function unreadable({ id, meta, spec }: NormalizedFile): Running {
  return {
    key: id,
    subjects: [],
    summary: `the record of a migration, config ${spec.name}, is unreadable`,
    startedAtMs: meta.createdAtMs,
    advice: `if that migration is over, run "tsswarm config rm ${spec.name}"`,
  };
}

function recordsIn(view: ReadTx): readonly (readonly [NormalizedFile, Progress | undefined])[] {
  return view.configs
    .all()
    .filter(({ spec }) => isMigrationRecord(spec.labels))
    .map((config) => {
      const version = view.fileVersions.get(versionId({ id: config.id, version: config.current }));
      if (version !== undefined && !decoded.has(version)) decoded.set(version, decode(version.data));
      return [config, version && decoded.get(version)];
    });
}

function decode(data: Uint8Array): Progress | undefined {
  try {
    const text = gunzipSync(data, { maxOutputLength: RECORD_BYTES_MAX }).toString();
    const { attemptId, phase, stacks, target } = JSON.parse(text) as Readonly<Record<string, unknown>>;
    if (typeof attemptId !== "string" || !Array.isArray(stacks)) return undefined;
    return { stacks: stacks.map(String), attemptId, isReturning: target === "docker", isDone: phase === "done" };
  } catch {
    // An admin can store any bytes under the label, and the caller reports the record as unreadable.
    return undefined;
  }
}
