// Saves the state as StoreChanges messages that create every object. Concatenated they form one message, because
// protobuf merges repeated fields, so chunks can be encoded one at a time while the manager keeps working.

import { BinaryReader } from "@bufbuild/protobuf/wire";
import { StoreChange_Action, StoreChanges } from "../../proto/gen/control.ts";
import { encoded } from "../../proto/model/encoded.ts";
import { Omission } from "../../proto/model/service/stack-versions.ts";
import { levelStamp, stripLevelStamp } from "../../proto/model/stored-changes.ts";
import { type KindAndObject, messageOf, normalizeObject } from "./events.ts";
import { KIND_NAMES, type Kind, type Objects } from "./kinds.ts";
import type { Tables } from "./tables.ts";

/** Objects per chunk, which takes a millisecond or two to encode. */
const PIECE_OBJECTS = 200;

export type SaveMode = "whole" | "without secrets";

/** Captures the state at the time of the call. The objects are frozen, so copying the lists is enough. */
export function savedTables(tables: Tables, saving: SaveMode): Iterable<Uint8Array> {
  const lists = KIND_NAMES.filter((kind) => kind !== "redisSetting" || saving === "whole").map((kind) => ({
    kind,
    objects: saving === "whole" ? tables.rows[kind].all() : withoutSecrets(tables, kind),
  }));
  return pieces(lists, levelStamp(tables.needsLevel));
}

/** Decodes a saved state one chunk at a time, so that the caller can compact the objects before all are in memory. */
export function* savedObjects(snapshot: Uint8Array): Generator<KindAndObject, void, undefined> {
  const bytes = stripLevelStamp(snapshot);
  const reader = new BinaryReader(bytes);
  while (reader.pos < reader.len) {
    const start = reader.pos;
    for (let count = 0; count < PIECE_OBJECTS && reader.pos < reader.len; count += 1) reader.skip(reader.tag()[1]);
    for (const { object } of StoreChanges.decode(bytes.subarray(start, reader.pos)).changes)
      if (object !== undefined) yield normalizeObject(object);
  }
}

function withoutSecrets({ rows }: Tables, kind: Kind): readonly Objects[Kind][] {
  if (kind === "webhook") return rows.webhook.all().map((webhook) => ({ ...webhook, url: "", secret: "" }));
  if (kind === "clusterCheck") return rows.clusterCheck.all().map((check) => ({ ...check, heartbeatUrl: "" }));
  if (kind === "backupDestination")
    return rows.backupDestination.all().map(({ repository, ...rest }) => ({
      ...rest,
      passphrase: "",
      repository: repository && {
        ...repository,
        password: "",
        secretAccessKey: "",
        ssh: repository.ssh && { ...repository.ssh, privateKey: "" },
      },
    }));
  if (kind === "stackVersion") {
    const omitted = { source: new Uint8Array(0), fingerprints: new Uint8Array(0), omission: Omission.NOT_IN_BACKUP };
    return rows.stackVersion.all().map((version) => ({ ...version, ...omitted }));
  }
  if (kind === "ssoProvider" || kind === "signIn") return [];
  // A restored cluster obtains new ones.
  if (kind === "certificate" || kind === "issuer") return [];
  if (kind !== "fileVersion") return rows[kind].all();
  // Keep the content only of versions that are known to belong to a config.
  return rows.fileVersion
    .all()
    .map((version) =>
      rows.config.get(version.fileId) === undefined ? { ...version, data: new Uint8Array(0) } : version,
    );
}

function* pieces(
  lists: readonly { readonly kind: Kind; readonly objects: readonly Objects[Kind][] }[],
  stamp: Uint8Array,
): Generator<Uint8Array, void, undefined> {
  if (stamp.length > 0) yield stamp;
  for (const { kind, objects } of lists) {
    // One file version can be as large as a full chunk of other objects.
    const count = kind === "fileVersion" || kind === "stackVersion" ? 1 : PIECE_OBJECTS;
    for (let from = 0; from < objects.length; from += count) {
      const changes = objects.slice(from, from + count).map((value) => ({
        action: StoreChange_Action.CREATE,
        object: messageOf(kind, value),
      }));
      yield encoded(StoreChanges, { changes, atMs: 0, needsLevel: 0 });
    }
  }
}
