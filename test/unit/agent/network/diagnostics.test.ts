// Tests what a node tells `network doctor` while its networks are changing.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import type { DefaultBridge } from "../../../../agent/network/bridge/default-bridge.ts";
import { ClusterNetworks } from "../../../../agent/network/cluster-networks.ts";
import type { Tunnel } from "../../../../agent/network/component.ts";
import { TOKEN_BYTES } from "../../../../agent/network/path/probe-packet.ts";
import { NetworkWorker } from "../../../../native/index.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { NetworkTableChange_Action, NetworkTableMessage } from "../../../../proto/gen/networks.ts";
import type { StreamFrame } from "../../../../proto/gen/streams.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

const { signal } = new AbortController();
const LOOPBACK = "127.0.0.1";
const done = () => Promise.resolve();

test("a tunnel that is being rebuilt is reported once it is ready, and not as missing", async (t) => {
  const worker = new NetworkWorker();
  let tunnel: Tunnel | undefined;
  const start = async () => {
    await setTimeout(500);
    tunnel = { address: LOOPBACK, mtu: 1350 } as Tunnel;
  };
  const node = new ClusterNetworks({
    dir: "/nonexistent",
    runDir: "/nonexistent",
    bridge: { worker, stop: done } as unknown as DefaultBridge,
    components: () => [{ name: "mesh", start, stop: done, tunnel: () => tunnel }],
    clock: new ManualClock(),
    logger: silentLogger,
  });
  t.after(() => node.stop({ remove: false }, signal));
  t.after(() => worker.stop());
  await node.join({ nodeId: "n1", listenAddr: "", advertised: LOOPBACK, dataPathAddr: "" }, signal);
  const item = { $case: "node", value: { id: "n1", dataPathAddr: LOOPBACK } };
  const changes = [{ action: NetworkTableChange_Action.UPDATE, item }];
  const applied = node.take(NetworkTableMessage.fromPartial({ complete: true, changes }), signal);
  await setTimeout(10);
  const frames: StreamFrame["frame"][] = [];
  for await (const { frame } of node.probe({ token: new Uint8Array(TOKEN_BYTES), number: 1 }, [], signal))
    frames.push(frame);
  const [ready] = frames;
  await applied;
  assert.ok(ready?.$case === "probeReady");
  assert.deepEqual([ready.value.tunnelAddr, ready.value.tunnelMtu], [LOOPBACK, 1350]);
});
