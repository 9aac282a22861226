// Tests which network a container is attached to when a local network's name looks like a cluster network's ID.

import assert from "node:assert/strict";
import { test } from "node:test";
import { LocalAttachments, type LocalAttachmentsOptions } from "../../../../agent/network/local/attachments.ts";
import { Members } from "../../../../agent/network/local/members.ts";
import { BRIDGE } from "../../../../agent/network/local/network.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { NetworkPlace } from "../../../../proto/gen/containers.ts";
import { NetworkEntry } from "../../../../proto/gen/networks.ts";

const ID = "k".repeat(25);

/** The scope of the network that is found, if a local one has this name. */
async function scopeOf(name: string, find: () => Promise<NetworkEntry | undefined>): Promise<string> {
  const local = { ...BRIDGE, id: "a".repeat(64), spec: { ...BRIDGE.spec, name } };
  const options = { catalog: { get: () => local }, cluster: { find }, members: new Members() };
  const attachments = new LocalAttachments(options as unknown as LocalAttachmentsOptions);
  return (await attachments.find(NetworkPlace.create({ network: name }), new AbortController().signal)).scope;
}

test("the full ID of a cluster network beats the name of a local one", async () => {
  assert.equal(await scopeOf(ID, () => Promise.resolve(NetworkEntry.create({ id: ID, name: "front" }))), "swarm");
});

test("a local name beats a cluster name, and needs no leader", async () => {
  assert.equal(await scopeOf(ID, () => Promise.resolve(NetworkEntry.create({ id: "other", name: ID }))), "local");
  assert.equal(await scopeOf(ID, () => Promise.resolve(undefined)), "local");
  assert.equal(await scopeOf(ID, () => Promise.reject(new SwarmError("DeadlineExceeded", "no leader"))), "local");
  assert.equal(await scopeOf("front", () => assert.fail("the leader is not asked")), "local");
});
