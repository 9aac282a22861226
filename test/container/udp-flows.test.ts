// Steady UDP senders and ports that are published with mode=host, with real packets. Each sender keeps its source port, so the
// kernel sees one flow. The file runs in a network namespace of its own.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { BridgeLab, type BridgeContainer, NODE, NODE_V6, OUTSIDE, bound, sh } from "./support/bridge-lab.ts";
import { type Target, call } from "./support/network-peer.ts";
import { inOwnNetwork } from "./support/own-network.ts";

let lab: BridgeLab;

const SENDERS = [
  ...[NODE, NODE_V6].map((host) => ({ host, send: (target: Target) => lab.outside.call(target) })),
  ...[NODE, NODE_V6, "127.0.0.1", "127.0.0.2", "::1"].map((host) => ({ host, send: call })),
].map((sender, at) => ({ ...sender, localPort: 20_000 + at }));

/** Asserts that every kind of sender gets this result: a container's name, or an error. */
async function allReach(port: number, expected: string): Promise<void> {
  for (const { send, host, localPort } of SENDERS) {
    // The relay on ::1 does not forward errors.
    if (host === "::1" && expected === "ECONNREFUSED") continue;
    const answer = await send({ protocol: "udp", host, port, localPort });
    assert.equal(answer.split(" ")[0], expected, `from port ${localPort}, to ${host}`);
  }
}

async function remove({ id, peer }: BridgeContainer): Promise<void> {
  await peer.stop();
  await lab.network.detach(id.padEnd(64, "c"), bound());
}

function tests(): void {
  before(async () => {
    lab = await BridgeLab.start();
  });

  after(() => lab.stop());

  test("senders reach each container that has the port, also if they began before it was published", async (t) => {
    await allReach(5_001, "ECONNREFUSED");
    const first = await lab.container(t, "5001:80/udp");
    await allReach(5_001, first.id);
    await remove(first);
    await allReach(5_001, "ECONNREFUSED");
    await allReach(5_001, (await lab.container(t, "5001:80/udp")).id);
  });

  test("senders leave a container that ended while the daemon was down", async (t) => {
    const first = await lab.container(t, "5002:80/udp");
    await allReach(5_002, first.id);
    await lab.network.stop({ remove: false }, bound());
    await first.peer.stop();
    lab.renew();
    await lab.network.start(bound());
    await lab.network.reconcile(new Set(), bound());
    await allReach(5_002, "ECONNREFUSED");
    await allReach(5_002, (await lab.container(t, "5002:80/udp")).id);
  });

  test("senders that began while the rules were missing reach the container once they are restored", async (t) => {
    const { id } = await lab.container(t, "5003:80/udp");
    sh("nft flush map ip tsswarm ports; nft flush map ip6 tsswarm ports");
    for (const { send, host, localPort } of SENDERS)
      assert.match(
        await send({ protocol: "udp", host, port: 5_003, localPort, withinMs: 50 }),
        /^(lost|ECONNREFUSED)$/,
      );
    await lab.network.repair();
    await allReach(5_003, id);
  });

  test("a peer that the previous container called first, from the published port, reaches the next one", async (t) => {
    const first = await lab.container(t, "5004:5004/udp");
    await first.peer.call({ protocol: "udp", host: OUTSIDE, port: 20_100, localPort: 5_004 });
    await remove(first);
    const next = await lab.container(t, "5004:5004/udp");
    await next.peer.serve({ protocol: "udp", port: 5_004, name: "next" });
    const answer = await lab.outside.call({ protocol: "udp", host: NODE, port: 5_004, localPort: 20_100 });
    assert.equal(answer, `next ${OUTSIDE}`);
  });

  test("flows to other ports, and to the same port of another machine, are kept", async (t) => {
    const client = await lab.container(t, "5005:80/udp");
    await lab.outside.call({ protocol: "udp", host: NODE, port: 5_005, localPort: 20_201 });
    await client.peer.call({ protocol: "udp", host: OUTSIDE, port: 7_000, localPort: 20_202 });
    await call({ protocol: "udp", host: OUTSIDE, port: 7_000, localPort: 20_203 });
    await lab.outside.call({ protocol: "udp", host: NODE, port: 7_000, localPort: 20_204 });
    await remove(await lab.container(t, "7000:80/udp"));
    const tracked = sh("cat /proc/net/nf_conntrack").match(/(?<=sport=)2020\d/g);
    assert.deepEqual(tracked?.toSorted(), ["20201", "20202", "20203"]);
  });
}

await inOwnNetwork({ url: import.meta.url }, tests);
