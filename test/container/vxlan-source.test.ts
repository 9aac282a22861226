// The source address of VXLAN devices, which is unset if no interface has had the data path address, as behind 1:1 NAT.
// The file reruns itself in new namespaces.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { MeshKernel } from "../../agent/network/mesh/kernel.ts";
import { OverlayKernel } from "../../agent/network/overlay/kernel.ts";
import { type OverlayEntry, overlayText } from "../../agent/network/overlay/plan.ts";
import { SourceAddress } from "../../agent/network/path/source-address.ts";
import { NetworkWorker } from "../../native/index.ts";
import { silentLogger } from "../../proto/base/log.ts";
import { sh } from "./support/mesh-lab.ts";
import { inOwnNetwork } from "./support/own-network.ts";

const MAC = "02:42:0a:00:00:09";

/** Returns the pinned namespace's VXLAN device, and the nodes that it forwards to. */
function vxlanIn(path: string) {
  const link = sh(`nsenter --net=${path} ip -d link show type vxlan`);
  const forwards = sh(`nsenter --net=${path} bridge fdb show`);
  return {
    index: Number.parseInt(link, 10),
    source: / local (\S+)/.exec(link)?.[1],
    peers: [...forwards.matchAll(/ dst (\S+)/g)].map(([, peer]) => peer),
  };
}

function tests(): void {
  const worker = new NetworkWorker();
  const dir = mkdtempSync(join(tmpdir(), "vxlan-source-"));
  sh("ip link add up0 type veth peer name up1; ip link set up0 up; ip link set up1 up");

  after(async () => {
    await worker.stop();
    rmSync(dir, { recursive: true });
  });

  for (const { addr, peer, flags } of [
    { addr: "203.0.113.1", peer: "203.0.113.2", flags: "" },
    { addr: "2001:db8::1", peer: "2001:db8::2", flags: "nodad" },
  ]) {
    const optionsOf = (nodeId: string) => {
      const source = new SourceAddress({ dir, nodeId, logger: silentLogger });
      return { worker, dataPath: { addr, port: 4_789, mtu: 1_500, source } };
    };
    const kinds = {
      overlay(nodeId: string) {
        const path = join(dir, "overlay");
        const entry: OverlayEntry = { kind: "forward", mac: MAC, underlay: peer };
        const plan = { name: "app", vni: 7, mtu: 0, entries: new Map([[overlayText(entry), entry]]) };
        const kernel = new OverlayKernel({ ...optionsOf(nodeId), path });
        const repair = () => kernel.follow(plan);
        return { path, start: repair, repair, remove: () => kernel.remove() };
      },
      mesh(nodeId: string) {
        const plan = {
          self: { address: { v4: "10.0.0.2" }, mac: "02:42:0a:00:00:02" },
          subnets: { v4: "10.0.0.0/24" },
          mtu: 0,
          vni: 8,
          remotes: [],
          addresses: [],
          ports: [],
          vnis: [8],
          isIsolated: true,
          peers: [{ id: "n2", address: "10.0.0.9", linkLocal: "fe80::a00:9", mac: MAC, underlay: peer }],
        };
        const kernel = new MeshKernel({ ...optionsOf(nodeId), dir, bridge: "tsswarm0" });
        return {
          path: join(dir, "ingress"),
          start: () => kernel.follow(plan),
          repair: () => kernel.repair(plan, { keepsUnknown: false }),
          remove: () => kernel.remove(),
        };
      },
    };

    for (const [kind, open] of Object.entries(kinds))
      test(`the ${kind} device sends from ${addr} only once an interface has had it, and is never replaced`, async (t) => {
        sh(`ip addr add ${addr} dev up0 ${flags}`);
        const first = open("n1");
        await first.start();
        const before = vxlanIn(first.path);
        assert.deepEqual([before.source, before.peers], [addr, [peer]]);

        sh("ip addr flush dev up0");
        assert.deepEqual(await first.repair(), []);
        await open("n1").start();
        assert.deepEqual(vxlanIn(first.path), before, "the interface is gone");

        // This node has never had the address, like one behind NAT whose device an earlier release created.
        const restarted = open("n2");
        t.after(() => restarted.remove());
        await restarted.start();
        assert.deepEqual(vxlanIn(first.path), { ...before, source: undefined });
        assert.deepEqual(await restarted.repair(), []);

        sh(`ip addr add ${addr} dev up0 ${flags}`);
        t.after(() => sh("ip addr flush dev up0"));
        await restarted.repair();
        assert.deepEqual(vxlanIn(first.path), before);
      });
  }
}

await inOwnNetwork({ url: import.meta.url, mounts: true }, tests);
