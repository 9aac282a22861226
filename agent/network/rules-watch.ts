// Quickly detects that our nftables tables were deleted, as by `nft flush ruleset`. Their filter rules stop protecting
// containers at once, and the full check runs only occasionally.

import { type NetworkWorker, nftables } from "../../native/index.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { FORWARD_TABLE } from "./host/forward-rules.ts";
import { LINK_LOCAL_TABLE } from "./host/link-local-rules.ts";
import { HOST_TABLE } from "./mesh/host-rules.ts";
import { TABLES } from "./bridge/rules.ts";
import type { TableName } from "./rule-helpers.ts";

const POLL_MS = 1_000;
/** A node may have none of these. Each is watched once it has been seen. */
const OPTIONAL = [TABLES.v6, HOST_TABLE, FORWARD_TABLE, LINK_LOCAL_TABLE];
/** After this many failures in a row, repairs are left to the full check. */
const FAILURES_MAX = 5;

export interface RulesWatchOptions {
  readonly worker: NetworkWorker;
  readonly clock: Clock;
  /** Tables that must exist from now on. Defaults to the bridge's, and the optional ones. */
  readonly tables?: readonly TableName[];
  /** Restores the tables. */
  readonly repair: () => Promise<void>;
}

/** Polls every second until the returned function is called. */
export function watchRules({ clock, repair, tables, worker }: RulesWatchOptions): () => void {
  const [required, optional] = tables === undefined ? [[TABLES.v4], OPTIONAL] : [tables, []];
  let seen: readonly TableName[] = [];
  let failures = 0;
  let cancel = (): void => undefined;
  let ended = false;
  const check = async (): Promise<void> => {
    const [answer = []] = await worker.run([{ protocol: "nftables", messages: [nftables.dumpTables()] }]);
    const all = nftables.tablesOf(answer);
    const exists = ({ family, table }: TableName): boolean =>
      all.some((each) => each.family === family && each.table === table);
    const isGone = ![...required, ...seen].every(exists);
    seen = optional.filter(exists);
    if (isGone && !ended) {
      if (++failures > FAILURES_MAX) return;
      await repair();
    }
    failures = 0;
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
