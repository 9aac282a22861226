// Encodes each network table entry once, however many nodes receive it.

import { cached } from "../../../../proto/base/cached.ts";
import {
  type NetworkTableChange,
  NetworkTableChange_Action,
  NetworkTableMessage,
  NetworksService,
} from "../../../../proto/gen/networks.ts";
import { encoded } from "../../../../proto/model/encoded.ts";
import type { Entry } from "../../../../proto/model/network/entry-id.ts";

const EMPTY = NetworkTableMessage.create();
const updates = new WeakMap<Entry, Uint8Array>();

/** Returns the entry's update as one field of a table message. */
export function encodedUpdate(item: Entry): Uint8Array {
  return cached(updates, item, () => encodeChange({ action: NetworkTableChange_Action.UPDATE, item }));
}

/** For servers. Concatenated protobuf messages decode as one, so agents see no difference. */
export const CachingNetworksService: NetworksService = {
  ...NetworksService,
  table: {
    ...NetworksService.table,
    responseSerialize: (message) =>
      Buffer.concat([
        encoded(NetworkTableMessage, { ...message, changes: [] }),
        ...message.changes.map(({ action, item }) =>
          action === NetworkTableChange_Action.UPDATE && item !== undefined
            ? encodedUpdate(item)
            : encodeChange({ action, item }),
        ),
      ]),
  },
};

function encodeChange(change: NetworkTableChange): Uint8Array {
  return encoded(NetworkTableMessage, { ...EMPTY, changes: [change] });
}
