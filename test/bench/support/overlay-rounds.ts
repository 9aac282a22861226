// Runs the overlay benchmark's rounds in a private network namespace. Two nodes share one bridge, each on its own CPU
// if the host has two, with container pairs connected in different layouts.

import type { MeshPeer } from "../../container/support/mesh-peer.ts";
import { APP, DIRECT, OverlayLab } from "../../container/support/overlay-lab.ts";
import { printRows } from "./own-namespaces.ts";
import type { BenchRow } from "./row.ts";
import { dockerPair, overlayPair, plainPair, receiveOn } from "./overlay-layouts.ts";
import { withSourceFilter } from "./source-filter.ts";
import { stopIperf, throughputRounds, throughputRow } from "./throughput.ts";

const BARE: typeof DIRECT = { ...DIRECT, id: "bare", name: "bare", vni: 5_001, subnets: ["10.63.0.0/24"] };

async function run(dir: string, signal: AbortSignal): Promise<readonly BenchRow[]> {
  const peers: MeshPeer[] = [];
  const lab = await OverlayLab.start(dir, APP, BARE);
  try {
    for (const index of [0, 1]) receiveOn(lab.node(index).host, { device: "eth0", cpu: index });
    const ways = {
      docker: await dockerPair(lab, peers),
      overlay: await withSourceFilter(await overlayPair(lab, APP)),
      unfiltered: await overlayPair(lab, APP),
      plain: await plainPair(lab, peers),
      direct: await withSourceFilter(await overlayPair(lab, BARE)),
    };
    const samples = await throughputRounds(ways, signal);
    return [
      { what: "overlay tcp to docker layout", ours: "overlay", peer: "docker", peerName: "veth, bridge, vxlan" },
      { what: "overlay tcp to plain veth and bridge", ours: "overlay", peer: "plain", peerName: "veth, bridge" },
      { what: "overlay tcp with the source filter", ours: "overlay", peer: "unfiltered", peerName: "without it" },
      { what: "direct datapath to plain", ours: "direct", peer: "plain", peerName: "veth, bridge" },
    ].map((row) => throughputRow(samples, row));
  } finally {
    stopIperf();
    for (const peer of peers) await peer.stop();
    await lab.clear();
    await lab.stop();
  }
}

await printRows(run);
