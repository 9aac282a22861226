// The network table that this node holds when a session starts. The leader omits the buckets that have not changed, and
// this fills them in, so the node's networks always get a complete table.

import { NetworkTableChange_Action, type NetworkTableMessage } from "../proto/gen/networks.ts";
import type { Entry } from "../proto/model/network/entry-id.ts";
import { DIGESTED_ENTRIES_MAX, TableDigests } from "../proto/model/network/table-digests.ts";
import type { KnownNetworks } from "../proto/model/network/protection.ts";

export class HeldTable {
  #entries: readonly Entry[];
  readonly digests: TableDigests;

  constructor(table: KnownNetworks | undefined) {
    const entries: Entry[] = [];
    for (const value of table?.nodes.values() ?? []) entries.push({ $case: "node", value });
    for (const value of table?.networks.values() ?? []) entries.push({ $case: "network", value });
    for (const value of table?.services.values() ?? []) entries.push({ $case: "service", value });
    for (const value of table?.endpoints.values() ?? []) entries.push({ $case: "endpoint", value });
    this.#entries = entries.length > DIGESTED_ENTRIES_MAX ? [] : entries;
    this.digests = new TableDigests(this.#entries);
  }

  /** Call this with every message of the stream. Only the first can omit entries. */
  fillIn(message: NetworkTableMessage): NetworkTableMessage {
    const entries = this.#entries;
    this.#entries = [];
    if (message.held === undefined) return message;
    const buckets = new Set(message.held.indexes);
    const held = entries
      .filter((item) => buckets.has(this.digests.bucketOf(item)))
      .map((item) => ({ action: NetworkTableChange_Action.UPDATE, item }));
    return { ...message, held: undefined, changes: [...held, ...message.changes] };
  }
}
