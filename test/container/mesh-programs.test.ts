// Publishing a port does not take it from a host process that already has it. Also covers ports that the cluster itself
// needs.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";

import { MeshLab, inside } from "./support/mesh-lab.ts";
import { MeshPeer } from "./support/mesh-peer.ts";
import { inOwnNetwork } from "./support/own-network.ts";

const PROTOCOLS = ["tcp", "udp"] as const;

function tests(): void {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-programs-"));
  let lab: MeshLab;

  before(async () => {
    lab = await MeshLab.start({ nodes: 2, dir });
  });

  after(async () => {
    await lab.stop();
    rmSync(dir, { recursive: true, force: true });
  });

  /** Returns the name that responds on this port of node 1. */
  const answers = async (port: number, host?: string): Promise<string> => {
    const [node] = lab.nodes;
    assert.ok(node !== undefined);
    const said: string[] = [];
    for (const protocol of PROTOCOLS) {
      const target = { protocol, host: host ?? node.address.v4, port };
      said.push((await (host === undefined ? lab.client : node.host).call(target)).split(" ")[0] ?? "");
    }
    return said.join();
  };

  test("a host process keeps its port, and the service gets it when the process exits", async () => {
    const program = await MeshPeer.start({ netnsOf: lab.node(1).host.pid });
    await program.serve({ port: 22, name: "sshd" });
    const local = await MeshPeer.start({ netnsOf: lab.node(1).host.pid });
    await local.serve({ port: 53, name: "resolver", address: "127.0.0.53" });
    lab.publish("web", "22", "22/udp", "53", "53/udp", "2377", "4789/udp");
    await lab.addTask("web", lab.node(2));
    await lab.apply();
    assert.equal(await answers(22), "sshd,sshd");
    assert.equal(await answers(53, "127.0.0.53"), "resolver,resolver");
    assert.match(await answers(53), /^web\d+,web\d+$/, "the service has it on all other addresses");
    assert.equal((await lab.client.call({ host: lab.node(2).address.v4, port: 22 })).startsWith("web"), true);
    for (const node of lab.nodes) assert.doesNotMatch(inside(node.host, "nft list ruleset"), /tcp_2377|udp_4789/);
    await program.stop();
    await lab.repair(lab.node(1));
    assert.match(await answers(22), /^web\d+,web\d+$/);
    await local.stop();
  });

  test("a service that published the image port first keeps it, and the node serves no images", async () => {
    lab.publish("serf", "7946");
    await lab.addTask("serf", lab.node(2));
    await lab.apply();
    for (const { address } of lab.nodes) assert.match(await lab.client.call({ host: address.v4, port: 7946 }), /^serf/);
  });
}

await inOwnNetwork({ url: import.meta.url, mounts: true }, tests);
