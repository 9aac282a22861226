// SCTP to host-mode and ingress ports with real packets. Most kernels have no SCTP sockets, so the packets are built by
// hand. The file reruns itself in new namespaces.

import assert from "node:assert/strict";
import { closeSync } from "node:fs";
import { once } from "node:events";
import { createServer } from "node:net";
import { after, before, test } from "node:test";

import { BridgeLab, FAMILIES, NODE, NODE_V6, OUTSIDE, OUTSIDE_V6, bound, ports, sh } from "./support/bridge-lab.ts";
import { MeshLab } from "./support/mesh-lab.ts";
import { LOST_MS } from "./support/network-peer.ts";
import { inOwnNetwork } from "./support/own-network.ts";
import { SctpPeer, crc32c } from "./support/sctp-peer.ts";

let lab: BridgeLab;
let client: SctpPeer;

function tests(): void {
  before(async () => {
    lab = await BridgeLab.start();
    client = await SctpPeer.start({ netnsOf: lab.outside.pid });
  });

  after(async () => {
    await client.stop();
    await lab.stop();
  });

  test("the tests compute SCTP's checksum correctly", () => {
    assert.equal(crc32c(Buffer.from("123456789")), 0xe3069283);
  });

  test("a host port forwards SCTP to its container with the client's address, and replies come from that port", async (t) => {
    const { peer, address, addressV6 } = await lab.container(t, "3868:80/sctp");
    const served = await SctpPeer.start({ netnsOf: peer.pid });
    t.after(() => served.stop());
    await served.serve(80);
    for (const [index, { node }] of FAMILIES.entries())
      assert.equal(await client.call({ host: node, port: 3868, localPort: 20_000 + index }), `${node} 3868`);
    assert.deepEqual(await served.seen(), [`${OUTSIDE} 20000`, `${OUTSIDE_V6} 20001`]);
    const listed = sh("nft list map ip tsswarm ports; nft list map ip6 tsswarm ports");
    for (const own of [address, addressV6]) assert.ok(listed.includes(`sctp . 3868 : ${own} . 80`), listed);
    // The same number with another protocol is a different port, and a corrupted packet is not forwarded.
    const target = { host: NODE, port: 3868, withinMs: LOST_MS } as const;
    assert.equal(await client.call({ ...target, localPort: 20_002, broken: true }), "lost");
    assert.equal(await client.call({ ...target, localPort: 20_003, port: 80 }), "lost");
    assert.equal(await lab.outside.call({ protocol: "tcp", host: NODE, port: 3868 }), "ECONNREFUSED");
    assert.equal((await served.seen()).length, 2);
  });

  test("outgoing SCTP from a container uses its node's address", async (t) => {
    const { peer } = await lab.container(t);
    const caller = await SctpPeer.start({ netnsOf: peer.pid });
    const server = await SctpPeer.start({ netnsOf: lab.outside.pid });
    t.after(async () => {
      await caller.stop();
      await server.stop();
    });
    await server.serve(7000);
    for (const { other } of FAMILIES)
      assert.equal(await caller.call({ host: other, port: 7000, localPort: 20_010 }), `${other} 7000`);
    const addresses = (await server.seen()).map((each) => each.split(" ")[0]);
    assert.deepEqual(addresses, [NODE, NODE_V6]);
  });

  test("an ingress port forwards SCTP to a remote task, and a reconnecting client to a live one", async (t) => {
    const mesh = await MeshLab.start({ nodes: 2, dir: lab.dir });
    t.after(() => mesh.stop());
    const from = await SctpPeer.start({ netnsOf: mesh.client.pid });
    t.after(() => from.stop());
    mesh.publish("web", "3868/sctp");
    for (const number of [2, 1]) {
      const task = await mesh.addTask("web", mesh.node(number), { silent: true });
      const served = await SctpPeer.start({ netnsOf: task.peer.pid });
      t.after(() => served.stop());
      await served.serve(80);
      await mesh.apply();
      const { v4, v6 } = mesh.node(1).address;
      // Reuse the same ports, as SCTP clients usually have fixed ones.
      assert.equal(await from.call({ host: v4, port: 3868, localPort: 3868 }), `${v4} 3868`);
      assert.equal(await from.call({ host: v6, port: 3868, localPort: 3869 }), `${v6} 3868`);
      assert.deepEqual(await served.seen(), ["192.168.77.10 3868", "fd77::10 3869"], `the task on node ${number}`);
      await mesh.cutTask(task);
    }
  });

  test("reserves a published port of a protocol that Node has no sockets for, if the kernel has them", async (t) => {
    const { worker } = lab.network;
    // Uses TCP by its protocol number, because every kernel has TCP sockets.
    const fd = await worker.holdPort({ protocol: 6, port: 3868 });
    assert.ok(fd !== undefined);
    const program = createServer();
    t.after(() => program.close());
    const refused = once(program, "error");
    program.listen(3868, "0.0.0.0");
    assert.equal(((await refused)[0] as NodeJS.ErrnoException).code, "EADDRINUSE");
    await assert.rejects(worker.holdPort({ protocol: 6, port: 3868 }), /cannot bind port 3868 .*EADDRINUSE/);
    closeSync(fd);
    await once(program.listen(3868, "0.0.0.0"), "listening");
    const NOBODYS_PROTOCOL = 253;
    assert.equal(await worker.holdPort({ protocol: NOBODYS_PROTOCOL, port: 3868 }), undefined);
  });

  test("a node without SCTP connection tracking rejects the port with a clear error and reserves nothing", async (t) => {
    const settings = "/proc/sys/net/netfilter";
    sh(`mount -t tmpfs none ${settings}`);
    t.after(() => sh(`umount ${settings}`));
    const task = { taskId: "a".repeat(64), ports: ports("8090:80", "0:80/sctp") };
    await assert.rejects(lab.network.reserve(task), {
      code: "FailedPrecondition",
      message: /^SCTP ports cannot be published on this node: its kernel does not track SCTP connections/,
    });
    await lab.network.reserve({ ...task, ports: ports("8090:80") });
    await lab.network.detach(task.taskId, bound());
  });
}

await inOwnNetwork({ url: import.meta.url, mounts: true }, tests);
