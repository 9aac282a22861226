// The stored form of a cluster's labels, Raft settings and switches. Defaults are not stored, because Docker
// clients send back what they read, and that must not raise the format level.

import { type ClusterSpec, RaftSettings } from "../gen/specs.ts";
import { TRASH_PERIOD_DEFAULT_MS } from "./trash.ts";

type Settings = Pick<
  ClusterSpec,
  "autolock" | "imageCheck" | "labels" | "managers" | "raft" | "rebootTimeZone" | "rebootWindow" | "trashPeriodMs"
>;

/** The values that managers use, whatever is stored. */
export const RAFT_DEFAULTS: { readonly [K in keyof RaftSettings]-?: number } = {
  snapshotInterval: 10_000,
  keepOldSnapshots: 1,
  logEntriesForSlowFollowers: 500,
  electionTick: 10,
  heartbeatTick: 1,
};

export const RAFT_FIELDS: readonly (keyof RaftSettings)[] = Object.keys(RAFT_DEFAULTS) as (keyof RaftSettings)[];

/** An absent setting keeps its value from `before`. */
export function storedSettings(after: Settings, before: Settings = {}): Settings {
  const labels = after.labels ?? before.labels;
  const managers = after.managers ?? before.managers;
  const raft = after.raft ?? before.raft;
  const trashPeriodMs = after.trashPeriodMs ?? before.trashPeriodMs;
  const changed = RAFT_FIELDS.filter((field) => (raft?.[field] ?? RAFT_DEFAULTS[field]) !== RAFT_DEFAULTS[field]);
  return {
    autolock: (after.autolock ?? before.autolock) === true ? true : undefined,
    imageCheck: (after.imageCheck ?? before.imageCheck) === true ? true : undefined,
    labels: Object.keys(labels?.values ?? {}).length > 0 ? labels : undefined,
    rebootWindow: (after.rebootWindow ?? before.rebootWindow) || undefined,
    rebootTimeZone: (after.rebootTimeZone ?? before.rebootTimeZone) || undefined,
    trashPeriodMs: trashPeriodMs === TRASH_PERIOD_DEFAULT_MS ? undefined : trashPeriodMs,
    managers: managers?.count === 0 ? undefined : managers,
    raft:
      changed.length > 0
        ? { ...RaftSettings.create(), ...Object.fromEntries(changed.map((field) => [field, raft?.[field]])) }
        : undefined,
  };
}
