// A swarm's labels, Raft settings and autolock switch in Docker's JSON. Pure.

import { capitalize } from "../../../../proto/base/text.ts";
import { type ClusterSpec, RaftSettings } from "../../../../proto/gen/specs.ts";
import { RAFT_DEFAULTS, RAFT_FIELDS, storedSettings } from "../../../../proto/model/swarm-settings.ts";
import type { Fields } from "../fields.ts";
import type { JsonObject } from "../value.ts";

type Settings = ReturnType<typeof storedSettings>;

export function swarmSettingsJson({ autolock, labels, raft }: ClusterSpec): {
  readonly [K in "Labels" | "Raft" | "EncryptionConfig"]: JsonObject;
} {
  return {
    Labels: labels?.values ?? {},
    Raft: Object.fromEntries(RAFT_FIELDS.map((field) => [capitalize(field), raft?.[field] ?? RAFT_DEFAULTS[field]])),
    EncryptionConfig: { AutoLockManagers: autolock === true },
  };
}

/** An absent setting is unchanged. A default is sent only to reset a setting. */
export function readSwarmSettings(spec: Fields, before: ClusterSpec): Settings {
  const encryption = spec.object("EncryptionConfig");
  const { autolock, labels, raft } = storedSettings(
    {
      autolock: encryption.has("AutoLockManagers") ? encryption.boolean("AutoLockManagers") : undefined,
      labels: spec.has("Labels") ? { values: spec.stringMap("Labels") } : undefined,
      raft: readRaft(spec.object("Raft"), before),
    },
    before,
  );
  return {
    autolock: autolock ?? (before.autolock === undefined ? undefined : false),
    labels: labels ?? (before.labels && { values: {} }),
    raft: raft ?? (before.raft && RaftSettings.create()),
  };
}

function readRaft(raft: Fields, before: ClusterSpec): RaftSettings {
  const read = (field: keyof RaftSettings): number | undefined => {
    const value = raft.integer(capitalize(field), { min: 0 });
    // Docker's clients send 0 for the other fields when they are unset.
    const isSet = field === "keepOldSnapshots" ? raft.has(capitalize(field)) : value !== 0;
    return isSet ? value : before.raft?.[field];
  };
  return { ...RaftSettings.create(), ...Object.fromEntries(RAFT_FIELDS.map((field) => [field, read(field)])) };
}
