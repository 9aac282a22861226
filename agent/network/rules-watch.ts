// Quickly detects that our nftables tables were deleted, as by `nft flush ruleset`. Their filter rules stop protecting
// containers at once, and the full check runs only occasionally.

import { type NetworkWorker, nftables } from "../../native/index.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { HOST_TABLE } from "./mesh/host-rules.ts";
import { TABLES } from "./bridge/rules.ts";
import type { TableName } from "./rule-helpers.ts";

const POLL_MS = 1_000;
const WATCHED = [TABLES.v4, TABLES.v6, HOST_TABLE];

export interface RulesWatchOptions {
  readonly worker: NetworkWorker;
  readonly clock: Clock;
  /** Tables that exist now. Defaults to those of the bridge and the mesh, once they have been seen. */
  readonly tables?: readonly TableName[];
  /** Restores the tables. */
  readonly repair: () => Promise<void>;
}

/** Polls every second until the returned function is called. Errors are left for the next full check. */
export function watchRules({ clock, repair, tables, worker }: RulesWatchOptions): () => void {
  let there = new Set(tables);
  let cancel = (): void => undefined;
  let ended = false;
  const check = async (): Promise<void> => {
    const [answer = []] = await worker.run([{ protocol: "nftables", messages: [nftables.dumpTables()] }]);
    const all = nftables.tablesOf(answer);
    const found = new Set(
      (tables ?? WATCHED).filter(({ family, table }) =>
        all.some((each) => each.family === family && each.table === table),
      ),
    );
    const isGone = [...there].some((table) => !found.has(table));
    there = found;
    if (isGone && !ended) await repair();
  };
  const again = (): void => {
    cancel = clock.after(POLL_MS, () => {
      void check()
        .catch(() => undefined)
        .finally(() => {
          if (!ended) again();
        });
    });
  };
  again();
  return () => {
    ended = true;
    cancel();
  };
}
