// Tests the incremental updates of the host table's sets of peers and VNIs.

import assert from "node:assert/strict";
import { test } from "node:test";
import { HOST_TABLE, hostSets, setMessages } from "../../../../agent/network/mesh/host-rules.ts";
import { nftablesSets } from "../../../../native/index.ts";

const members = (underlays: string[], vnis: number[]) => ({ peers: underlays.map((underlay) => ({ underlay })), vnis });
const [v4, v6, vnis] = [...hostSets(members([], [])).keys()].map((set) => ({ ...HOST_TABLE, set }));

test("only the peers and VNIs that changed are deleted or added", () => {
  const from = members(["192.0.2.1", "192.0.2.2", "2001:db8::1"], [4096, 4097]);
  const to = members(["192.0.2.2", "192.0.2.3"], [4097, 4098]);
  assert.deepEqual(setMessages(from, to), [
    ...nftablesSets.deleteKeys(v4, [Buffer.from([192, 0, 2, 1])]),
    ...nftablesSets.deleteKeys(v6, [Buffer.from("20010db8000000000000000000000001", "hex")]),
    ...nftablesSets.deleteKeys(vnis, [Buffer.from([0, 16, 0, 0])]),
    ...nftablesSets.addKeys(v4, [Buffer.from([192, 0, 2, 3])]),
    ...nftablesSets.addKeys(vnis, [Buffer.from([0, 16, 2, 0])]),
  ]);
});

test("an address stays while another peer still has it", () => {
  assert.deepEqual(setMessages(members(["192.0.2.1", "192.0.2.1"], [4096]), members(["192.0.2.1"], [4096])), []);
});
