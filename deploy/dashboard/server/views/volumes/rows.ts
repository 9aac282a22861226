// Joins the copies, backups and restore tests of each volume into one row.

import { capitalize } from "../../../../../proto/base/text.ts";
import type { ListedBackup } from "../../../../../proto/gen/backup-control.ts";
import { type BackupState, VolumeRestore_Phase } from "../../../../../proto/gen/backups.ts";
import type { ClusterVolume, VolumeCopy } from "../../../../../proto/gen/volumes.ts";
import {
  type SummaryStatus,
  type VolumeSummary,
  backupSummaries,
} from "../../../../../proto/model/volume/backup-summary.ts";
import { currentAmong } from "../../../../../proto/model/volume/current.ts";
import { isVolumeReplica } from "../../../../../proto/model/volume/replica-health.ts";
import {
  type ProtectionState,
  failoverText,
  isUnprotected,
  protectionState,
} from "../../../../../proto/model/volume/protection.ts";
import type { Status } from "../../../api/common.ts";
import { byText } from "../../../api/order.ts";
import type { CopyRow, VolumeRow } from "../../../api/volumes.ts";
import type { Snapshot } from "../../../../client/queries/snapshot.ts";

const BACKUP_ONLY: Status = { tone: "neutral", label: "Backup only" };
const SUMMARIES: Readonly<Record<SummaryStatus, Status>> = {
  "no backup": { tone: "warning", label: "No backup" },
  "backup failed": { tone: "error", label: "Backup failed" },
  "backup overdue": { tone: "warning", label: "Backup overdue" },
  "test failed": { tone: "error", label: "Test failed" },
  "not scheduled": { tone: "warning", label: "Not scheduled" },
  "not tested": { tone: "neutral", label: "Not tested" },
  ok: { tone: "ok", label: "Tested" },
};
const PROTECTIONS: Readonly<Record<ProtectionState, Status>> = {
  protected: { tone: "ok", label: "Protected" },
  unprotected: { tone: "warning", label: "Unprotected" },
  "failing over": { tone: "busy", label: "Failing over" },
};

export function volumeRows(snapshot: Snapshot, listed: readonly ClusterVolume[], nowMs: number): readonly VolumeRow[] {
  const all = {
    copies: [...snapshot.volumes.values()],
    states: [...snapshot.backupStates.values()],
    tests: [...snapshot.restoreTests.values()],
  };
  const summaries = new Map(backupSummaries(all, nowMs).map((summary) => [summary.volume, summary]));
  const listedOf = Map.groupBy(listed, ({ name }) => name);
  const recordsOf = Map.groupBy(all.copies, ({ name }) => name);
  const statesOf = Map.groupBy(all.states, ({ volume }) => volume);
  const restoring = [...snapshot.volumeRestores.values()]
    .filter(({ phase }) => phase < VolumeRestore_Phase.COMPLETE)
    .map(({ volume }) => volume);
  const names = new Set([...listedOf.keys(), ...statesOf.keys(), ...restoring].filter((name) => name !== ""));
  return [...names].sort(byText).map((name) => {
    const [own = [], records = [], states = []] = [listedOf.get(name), recordsOf.get(name), statesOf.get(name)];
    const summary = summaries.get(name);
    const current = currentAmong(records);
    const copies = own.map((copy) => copyRow(copy, snapshot.volumes.get(`${copy.nodeId}.${name}`), current));
    const isSeparate = current.filter(({ shared }) => !shared).length > 1;
    return {
      name,
      copies,
      isSeparate,
      stack: [...current, ...records, ...states].find(({ stack = "" }) => stack !== "")?.stack ?? "",
      status: restoring.includes(name) ? { tone: "busy", label: "Restoring" } : statusOf(copies, summary),
      services: [...new Set(own.flatMap(({ users }) => users))].sort(byText),
      capacityBytes: isSeparate ? 0 : (current[0]?.disk?.capacityBytes ?? 0),
      ...failoverOf(records),
      ...(summary && { backup: backupOf(summary, states, isSeparate) }),
    };
  });
}

/** `backups` are sorted with the newest first. */
export function backedUpRows(backups: readonly ListedBackup[]): readonly VolumeRow[] {
  const newest = new Map(backups.toReversed().map((backup) => [backup.volume, backup]));
  newest.delete("");
  return [...newest.values()].map(({ createdAtMs: atMs, sizeBytes, stack, volume: name }) => ({
    name,
    stack,
    status: BACKUP_ONLY,
    copies: [],
    isSeparate: false,
    services: [],
    capacityBytes: 0,
    backup: { status: SUMMARIES["not scheduled"], atMs, sizeBytes, testedAtMs: 0, testDetail: "" },
  }));
}

/** A volume that was just created has no record yet. */
function copyRow(copy: ClusterVolume, record: VolumeCopy | undefined, current: readonly VolumeCopy[]): CopyRow {
  const { homeOf, hostname: node, nodeId, status } = copy;
  const isCurrent = record === undefined ? current.length === 0 : record.shared || current.includes(record);
  const replicatedAtMs = record !== undefined && isVolumeReplica(record) ? (record.disk?.replicatedAtMs ?? 0) : 0;
  return { nodeId, node, status, homeOf, isCurrent, replicatedAtMs };
}

/** Only the current copies count: the data is available although a replica's node is down. */
function statusOf(copies: readonly CopyRow[], summary: VolumeSummary | undefined): Status {
  if (copies.length === 0)
    return (summary?.backedUpAtMs ?? 0) > 0 ? BACKUP_ONLY : { tone: "neutral", label: "Not created" };
  const statuses = copies.filter(({ isCurrent }) => isCurrent).map(({ status }) => status);
  if (statuses.length === 0) return { tone: "warning", label: "No current copy" };
  if (statuses.includes("shared")) return { tone: "ok", label: "Shared" };
  const other = statuses.find((status) => status !== "home" && status !== "local");
  if (other === undefined) return { tone: "ok", label: "Available" };
  return { tone: other === "moving" || other === "activating" ? "busy" : "error", label: capitalize(other) };
}

function failoverOf(records: readonly VolumeCopy[]): Pick<VolumeRow, "failover"> {
  const { protection } = records.find(isUnprotected) ?? records.find((copy) => copy.protection !== undefined) ?? {};
  if (protection === undefined) return {};
  return { failover: { status: PROTECTIONS[protectionState(protection)], detail: `It ${failoverText(protection)}` } };
}

function backupOf(
  summary: VolumeSummary,
  states: readonly BackupState[],
  isSeparate: boolean,
): NonNullable<VolumeRow["backup"]> {
  const { backedUpAtMs: atMs, testedAtMs, tests } = summary;
  const [testDetail = ""] = tests.flatMap(({ failed, running }) =>
    running === undefined ? (failed?.error ?? []) : `a test is running on ${running.hostname}`,
  );
  const isPartial = isSeparate && ["ok", "not tested", "not scheduled"].includes(summary.status);
  const status: Status = isPartial ? { tone: "warning", label: "Of one node" } : SUMMARIES[summary.status];
  const sizeBytes = states.find(({ succeededAtMs }) => succeededAtMs === atMs)?.sizeBytes ?? 0;
  return { status, atMs, sizeBytes, testedAtMs, testDetail };
}
