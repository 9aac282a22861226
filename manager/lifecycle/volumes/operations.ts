// `volume operations`: a view of the running operations that `volume cancel` applies to, with one row for each volume.

import { compareText } from "../../../proto/base/text.ts";
import type { PendingVolumeOperation } from "../../../proto/gen/volumes.ts";
import { restores } from "../../mechanisms/volumes/operations/backups.ts";
import { conversions, failovers, growths } from "../../mechanisms/volumes/operations/copies.ts";
import { moves } from "../../mechanisms/volumes/operations/moves.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** Viewers see this list, so it quotes no errors. */
export function pendingOperations(tx: ReadTx): readonly PendingVolumeOperation[] {
  const rows = [moves, restores, failovers, conversions, growths].flatMap((source) =>
    source.running(tx).flatMap(({ startedAtMs = 0, subjects }) => {
      const hostname = subjects.find(({ kind }) => kind === "node")?.name ?? "";
      const volumes = subjects.filter(({ kind }) => kind === "volume");
      return volumes.map(({ name }) => ({ kind: source.kind, volume: name, hostname, startedAtMs }));
    }),
  );
  return rows.sort((a, b) => compareText(a.volume, b.volume));
}
