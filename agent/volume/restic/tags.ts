// The tags that describe a backup in its restic snapshot. Whatever can write to the repository can forge them.

import type { StoredBackup } from "../../../proto/model/volume/repository.ts";

/** The host of every snapshot, so that a volume's backups stay together when it moves. */
export const HOST = "tsswarm";
/** Replaces the tags of a snapshot that lacks some files. */
export const INCOMPLETE = "incomplete";
const STATE = "cluster-state";
const TEXT_CHARS_MAX = 255;

export type Description = Omit<StoredBackup, "createdAtMs" | "id" | "kind">;

export function tagsOf(backup: Description): readonly string[] {
  const { capacityBytes: capacity, clusterId: cluster, entries, node, series, sizeBytes: bytes, stack } = backup;
  const values = Object.entries({ stack, node, cluster, series, bytes, entries, capacity });
  return [
    subjectTag(backup.volume),
    ...values.filter(([, value]) => value !== "" && value !== 0).map(([key, value]) => `${key}=${plain(`${value}`)}`),
  ];
}

/** `volume` is "" for the cluster's state. */
export function subjectTag(volume: string): string {
  return volume === "" ? STATE : `volume=${plain(volume)}`;
}

/** Reads one element of `restic snapshots --json`. Returns undefined unless it is a complete backup by tsswarm. */
export function backupOf(snapshot: unknown): StoredBackup | undefined {
  const { hostname, id, tags, time } = (snapshot ?? {}) as Readonly<Record<string, unknown>>;
  if (hostname !== HOST || typeof id !== "string" || !isSnapshotId(id) || !Array.isArray(tags)) return undefined;
  const text = (key: string): string => {
    const tag = tags.find((one): one is string => typeof one === "string" && one.startsWith(`${key}=`));
    return plain(tag?.slice(key.length + 1) ?? "");
  };
  const count = (key: string): number => (/^\d{1,15}$/.test(text(key)) ? Number(text(key)) : 0);
  const createdAtMs = typeof time === "string" ? Date.parse(time) : Number.NaN;
  const volume = text("volume");
  if (Number.isNaN(createdAtMs) || tags.includes(STATE) === (volume !== "")) return undefined;
  return {
    id,
    kind: volume === "" ? "cluster" : "volume",
    createdAtMs,
    volume,
    stack: text("stack"),
    node: text("node"),
    clusterId: text("cluster"),
    series: text("series"),
    sizeBytes: count("bytes"),
    entries: count("entries"),
    capacityBytes: count("capacity"),
  };
}

/** A full ID or a prefix. Anything else could be an option or a word such as "latest". */
export function isSnapshotId(text: string): boolean {
  return /^[0-9a-f]{8,64}$/.test(text);
}

/** restic splits tags at commas. Valid names of volumes, stacks and hosts are unchanged. */
function plain(text: string): string {
  return text.slice(0, TEXT_CHARS_MAX).replace(/[^\w.-]/g, "?");
}
