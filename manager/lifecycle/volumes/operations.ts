// ListVolumeOperations, which released clients call: a view of the long operations, with a row per volume.

import { compareText } from "../../../proto/base/text.ts";
import type { PendingVolumeOperation } from "../../../proto/gen/volumes.ts";
import { VOLUME_OPERATIONS } from "../../mechanisms/volumes/operations/sources.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { compareText } from "../../../proto/base/text.ts";

const LISTED: ReadonlySet<string> = new Set(["move", "restore", "failover", "conversion", "growth"]);

export function pendingOperations(tx: ReadTx): readonly PendingVolumeOperation[] {
  return VOLUME_OPERATIONS.filter(({ kind }) => LISTED.has(kind))
    .flatMap((source) =>
      source.running(tx).flatMap(({ startedAtMs = 0, subjects }) => {
        const hostname = subjects.find(({ kind }) => kind === "node")?.name ?? "";
        const volumes = subjects.filter(({ kind }) => kind === "volume");
        return volumes.map(({ name }) => ({ kind: source.kind, volume: name, hostname, startedAtMs }));
      }),
    )
    .sort((a, b) => compareText(a.volume, b.volume));
}
