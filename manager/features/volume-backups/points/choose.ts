// Chooses the snapshot or backup that shows a volume at a given time: the nearest earlier one that can be reached.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { type SwarmError, notFound, preconditionError } from "../../../../proto/base/errors.ts";
import { printUtc } from "../../../../proto/base/timestamp.ts";
import { ListedBackup } from "../../../../proto/gen/backup-control.ts";
import type { HistorySnapshot, VolumeTime } from "../../../../proto/gen/volume-history.ts";
import type { RestoreSource } from "../../../../proto/gen/volume-jobs.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { epochOf } from "../../../../proto/model/volume/epoch.ts";
import { isVolumeReplica } from "../../../../proto/model/volume/replica-health.ts";
import { printStateTime, resolveVolumeTime } from "../../../../proto/model/volume/time.ts";
import { checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import type { NodeQueryDeps } from "../../../mechanisms/calls/query-nodes.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { BackupDeps } from "../types.ts";
import { ownBackupsOf } from "./backups.ts";
import { RESTORABLE_KINDS, type Selection, historiesOf, selectedCopy } from "./snapshots.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** How long a destination may take if a snapshot would do, and otherwise. */
const READ_MS = { optional: 15_000, needed: 300_000 } as const;

export type PointDeps = NodeQueryDeps & Omit<BackupDeps, "termState">;

export interface PointQuery extends Selection {
  readonly at: VolumeTime | undefined;
  /** Only the backups of this destination count. The default is all. */
  readonly destination?: string;
}

/** Both `backup` and `source` are as in `NewRestore`. `backup.createdAtMs` is the time that the data shows. */
export type RestorePoint =
  | { readonly kind: "backup"; readonly backup: ListedBackup; readonly source?: undefined }
  | SnapshotPoint;

export interface SnapshotPoint {
  readonly kind: "snapshot";
  readonly backup: ListedBackup;
  readonly source: RestoreSource;
  readonly snapshot: HistorySnapshot;
  readonly copy: NormalizedVolumeCopy;
}

/**
 * Confines a caller with `deps.backupAccess` to their volumes. Throws NotFound if nothing is old enough, and
 * FailedPrecondition if a much nearer state may be out of reach.
 */
export async function chooseRestorePoint(
  deps: PointDeps,
  query: PointQuery,
  signal: AbortSignal,
): Promise<RestorePoint> {
  const { destination = "", volume } = query;
  const view = deps.store.view();
  const nowMs = deps.clock.now();
  const at = resolveVolumeTime(query.at, nowMs);
  const { home, selection, snapshots, unreached } = await snapshotPointsOf(deps, query, signal);
  if (typeof at === "string") return named(snapshots, { id: at, volume, unreached });

  const spacingMs = spacingAt(at, nowMs);
  const snapshot = nearestSnapshot(snapshots, { at, home, spacingMs });
  const isNear = (point: RestorePoint): boolean => isShortlyBefore(point, { at, nowMs });
  // The home takes a snapshot whenever its data has changed, so however old one is, it lasts until the next.
  const isHomes = snapshot !== undefined && snapshot.copy.id === home?.id;
  const isExact = isHomes && timeOf(snapshot) >= epochOf(snapshot.copy) * 1_000;
  const isGood = snapshot !== undefined && (isNear(snapshot) || isExact || (isHomes && unreached.length === 0));
  const timeoutMs = isGood ? READ_MS.optional : READ_MS.needed;
  // Reading a repository takes seconds, and the store knows whether it can have anything nearer.
  const { backups, problems } =
    snapshot !== undefined && !isBackedUpSince(view, volume, timeOf(snapshot))
      ? { backups: [], problems: [] }
      : await ownBackupsOf(deps, { ...selection, destination, home, timeoutMs }, signal);
  const stored = backups.map((backup) => ({ kind: "backup", backup }) as const);
  const best = nearest([...(snapshot === undefined ? [] : [snapshot]), ...stored], at);
  const missing = [...unreached, ...problems];
  if (best === undefined) throw nothingAt({ at, volume, home, missing, points: [...snapshots, ...stored] });
  if (missing.length === 0 || isGood || isNear(best)) return best;
  const flag = best.kind === "backup" ? `--backup ${shortBackupId(best.backup.id)}` : `--at ${best.snapshot.id}`;
  throw preconditionError(
    `cannot find the state of volume ${volume} at ${printUtc(at)}: ${missing.join("; ")}. The nearest within reach is ${describePoint(best)}: to use it, run "tsswarm volume restore ${volume} ${flag}"`,
  );
}

interface SnapshotPoints {
  /** Confined to the caller's stack. */
  readonly selection: Selection;
  readonly home: NormalizedVolumeCopy | undefined;
  /** The home's come first. */
  readonly snapshots: readonly SnapshotPoint[];
  /** Why nodes that may have more could not be asked. */
  readonly unreached: readonly string[];
}

/** All snapshots that the volume can be restored from. Confines a caller like `chooseRestorePoint`. */
export async function snapshotPointsOf(
  deps: PointDeps,
  query: Selection,
  signal: AbortSignal,
): Promise<SnapshotPoints> {
  const view = deps.store.view();
  const selection = { ...query, stack: deps.backupAccess?.requireVolume(view, query.volume) ?? query.stack };
  checkVolumeName(query.volume);
  const home = selectedCopy(view, selection);
  const histories = home === undefined ? [] : await historiesOf(deps, { view, home }, signal);
  const snapshots = histories
    .filter(({ copy }) => selection.stack === undefined || copy.stack === selection.stack)
    .flatMap(({ copy, snapshots: all }) =>
      all.filter(({ kind }) => RESTORABLE_KINDS.includes(kind)).map((each) => pointOf(copy, each)),
    );
  return { selection, home, snapshots, unreached: histories.flatMap(({ problem }) => problem ?? []) };
}

/** Whether the point is at most two snapshots of that age before `at`. */
export function isShortlyBefore(point: RestorePoint, { at, nowMs }: Readonly<Record<"at" | "nowMs", UnixMs>>): boolean {
  return at - timeOf(point) <= 2 * spacingAt(at, nowMs);
}

/** How far apart the snapshots of that age are. */
function spacingAt(at: UnixMs, nowMs: UnixMs): number {
  return nowMs - at < HOUR_MS ? MINUTE_MS : HOUR_MS;
}

/** "snapshot 0123456789ab of 2026-01-02T13:23:37Z" */
export function describePoint(point: RestorePoint): string {
  const id = point.kind === "backup" ? shortBackupId(point.backup.id) : point.snapshot.id;
  return `${point.kind} ${id} of ${printStateTime(timeOf(point))}`;
}

function pointOf(copy: NormalizedVolumeCopy, snapshot: HistorySnapshot): SnapshotPoint {
  const { createdAtMs, hostname: node, id, nodeId } = snapshot;
  const { disk, name: volume, stack = "" } = copy;
  const backup = ListedBackup.create({ id, volume, stack, node, createdAtMs, capacityBytes: disk?.capacityBytes ?? 0 });
  return {
    kind: "snapshot",
    backup,
    source: { nodeId, data: { $case: "snapshot", value: { volume, id, stack } } },
    snapshot,
    copy,
  };
}

function timeOf({ backup }: RestorePoint): UnixMs {
  return backup.createdAtMs;
}

/** The first wins a tie. */
function nearest<Point extends RestorePoint>(points: readonly Point[], at: UnixMs): Point | undefined {
  return points.filter((point) => timeOf(point) <= at).sort((a, b) => timeOf(b) - timeOf(a))[0];
}

/** A replica keeps the same states as the home at other times, and only the home's can be restored without a copy. */
function nearestSnapshot(
  points: readonly SnapshotPoint[],
  {
    at,
    home,
    spacingMs,
  }: { readonly at: UnixMs; readonly home?: { readonly id: string } | undefined; readonly spacingMs: number },
): SnapshotPoint | undefined {
  const own = nearest(
    points.filter(({ copy }) => copy.id === home?.id),
    at,
  );
  const isTied = (point: SnapshotPoint): boolean =>
    own !== undefined &&
    point.snapshot.kind === "timed" &&
    isVolumeReplica(point.copy) &&
    timeOf(point) - timeOf(own) <= spacingMs;
  return nearest(
    points.filter((point) => !isTied(point)),
    at,
  );
}

function isBackedUpSince(view: ReadTx, volume: string, sinceMs: UnixMs): boolean {
  return view.backupStates.byVolume(volume).some(({ succeededAtMs }) => succeededAtMs > sinceMs);
}

function named(
  points: readonly SnapshotPoint[],
  { id, unreached, volume }: { readonly id: string; readonly volume: string; readonly unreached: readonly string[] },
): SnapshotPoint {
  const found = points.find(({ snapshot }) => snapshot.id === id);
  if (found !== undefined) return found;
  const why = unreached.length === 0 ? "" : ` within reach (${unreached.join("; ")})`;
  throw notFound(`volume ${volume} has no snapshot ${id}${why}: "tsswarm volume snapshots ${volume}" lists them`);
}

interface Failure {
  readonly at: UnixMs;
  readonly volume: string;
  readonly home: NormalizedVolumeCopy | undefined;
  readonly missing: readonly string[];
  readonly points: readonly RestorePoint[];
}

function nothingAt({ at, home, missing, points, volume }: Failure): SwarmError {
  const [oldest] = points.toSorted((a, b) => timeOf(a) - timeOf(b));
  if (home === undefined && oldest === undefined && missing.length === 0)
    return notFound(`no node has volume ${volume}, and it has no backups: see "tsswarm trash ls"`);
  const isPlain = home?.reported === true && (home.disk?.capacityBytes ?? 0) === 0;
  const text = [
    `volume ${volume} has no ${isPlain ? "" : "snapshot or "}backup from ${printUtc(at)} or earlier`,
    ...(missing.length === 0 ? [] : [` within reach (${missing.join("; ")})`]),
    ...(oldest === undefined ? [] : [`: the oldest is ${describePoint(oldest)}`]),
    ...(isPlain ? [`; ${noSnapshotsText(volume)}`] : []),
  ].join("");
  return missing.length === 0 ? notFound(text) : preconditionError(text);
}

/** Says how a plain volume gets snapshots. */
export function noSnapshotsText(volume: string): string {
  return `only a volume with a size keeps snapshots: convert ${volume} with "tsswarm volume convert ${volume}", or set driver_opts.size in its stack file`;
}
