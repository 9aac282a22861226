// Runs the encrypted network benchmark's rounds in a private network namespace, on the overlay benchmark's two nodes.

import { ENCRYPTED, OverlayLab } from "../../container/support/overlay-lab.ts";
import { overlayPair, receiveOn } from "./overlay-layouts.ts";
import { printRows } from "./own-namespaces.ts";
import type { BenchRow } from "./row.ts";
import { stopIperf, throughputRounds, throughputRow } from "./throughput.ts";
import { WireguardLayout } from "./wireguard-layout.ts";

async function run(dir: string, signal: AbortSignal): Promise<readonly BenchRow[]> {
  const lab = await OverlayLab.start(dir, ENCRYPTED);
  const layout = new WireguardLayout(lab);
  try {
    for (const index of [0, 1]) receiveOn(lab.node(index).host, { device: "eth0", cpu: index });
    const encrypted = await overlayPair(lab, ENCRYPTED);
    const samples = await throughputRounds({ encrypted, byHand: await layout.pairLike(encrypted) }, signal);
    const peerName = `vxlan, wireguard (${layout.implementation})`;
    return [
      throughputRow(samples, {
        what: "encrypted tcp to hand-made layout",
        ours: "encrypted",
        peer: "byHand",
        peerName,
      }),
    ];
  } finally {
    stopIperf();
    await layout.stop();
    await lab.clear();
    await lab.stop();
  }
}

await printRows(run);
