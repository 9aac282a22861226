// Decodes each network table entry once for all agents of a process. With a copy for each, the process's garbage
// collections would outlast a heartbeat's timeout, which a real agent's never do.

import { BinaryReader } from "@bufbuild/protobuf/wire";
import { cached } from "../../../../proto/base/cached.ts";
import { NetworkTableChange, NetworkTableMessage, NetworksService } from "../../../../proto/gen/networks.ts";

const CHANGES_FIELD = 4;
const CACHED_MAX = 20_000;

const decoded = new Map<string, NetworkTableChange>();

export const SharingNetworksService: NetworksService = {
  ...NetworksService,
  table: { ...NetworksService.table, responseDeserialize: decodeTable },
};

function decodeTable(bytes: Buffer): NetworkTableMessage {
  if (decoded.size > CACHED_MAX) decoded.clear();
  const changes: NetworkTableChange[] = [];
  const otherFields: Uint8Array[] = [];
  for (const reader = new BinaryReader(bytes); reader.pos < reader.len;) {
    const start = reader.pos;
    const [field, wireType] = reader.tag();
    if (field === CHANGES_FIELD) {
      const change = reader.bytes();
      changes.push(
        cached(decoded, bytes.toString("latin1", start, reader.pos), () => NetworkTableChange.decode(change)),
      );
    } else {
      reader.skip(wireType);
      otherFields.push(bytes.subarray(start, reader.pos));
    }
  }
  return { ...NetworkTableMessage.decode(Buffer.concat(otherFields)), changes };
}
