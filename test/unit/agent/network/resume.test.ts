// A restarted daemon adopts a running container whenever its networks arrive.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { DefaultBridge } from "../../../../agent/network/bridge/default-bridge.ts";
import { ClusterNetworks } from "../../../../agent/network/cluster-networks.ts";
import { silentLogger as logger } from "../../../../proto/base/log.ts";
import { NetworkTableMessage } from "../../../../proto/gen/networks.ts";
import { HOST_DRIVER } from "../../../../proto/model/network/driver.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

test("a container is adopted after an hour without a manager, unless it has exited", async () => {
  const { signal } = new AbortController();
  const clock = new ManualClock();
  const bridge = { detach: () => Promise.resolve(), reservedFor: () => undefined } as unknown as DefaultBridge;
  const dir = "/dev/null/unwritable";
  const node = new ClusterNetworks({ dir, runDir: dir, bridge, components: () => [], clock, logger });
  await node.join({ nodeId: "n1", listenAddr: "", advertised: "192.0.2.1", dataPathAddr: "" }, signal);
  const network = { taskId: "t", networks: [{ networkId: "host", addresses: [] }], ports: [], dnsServers: [] };
  const running = node.resume({ containerId: "running", pid: 7, network }, signal);
  const exited = node.resume({ containerId: "exited", pid: 8, network }, signal);

  await clock.advance(3_600_000);
  await node.detach("exited", signal);
  await exited;
  const changes = [
    { item: { $case: "node", value: { id: "n1", dataPathAddr: "192.0.2.1" } } } as const,
    { item: { $case: "network", value: { id: "host", driver: HOST_DRIVER } } } as const,
  ];
  await node.take(NetworkTableMessage.fromPartial({ complete: true, resultsIn: 1, changes }), signal);
  await running;
  assert.equal(node.taskNetworkState("running")?.pid, 7);
  assert.equal(node.taskNetworkState("exited"), undefined);
});
