// Forms a cluster from a lab's daemons: runs init on the first node, joins the others, and loads the demo image.

import { createReadStream, existsSync, readFileSync } from "node:fs";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { ControlService } from "../../proto/gen/control.ts";
import { type ImageUpload, LocalService } from "../../proto/gen/local.ts";
import { ManagerStatus_Reachability, type Node, NodeStatus_State } from "../../proto/gen/objects.ts";
import { ClusterSpec, NodeSpec_Availability } from "../../proto/gen/specs.ts";
import { createClient } from "../../proto/rpc/client.ts";
import { type RpcChannel, unixChannel } from "../../proto/rpc/channel.ts";
import type { Client } from "../../proto/rpc/methods.ts";
import { collectPages } from "../../proto/rpc/pages.ts";
import { type Lab, type LabNode, labNodePaths } from "./lab.ts";
import { layoutOf } from "./topology.ts";

const UP_WITHIN_MS = 30_000;
const POLL_MS = 75;
const JOIN_WITHIN_MS = 60_000;
const CHUNK_BYTES = 262_144;

/** Calls `body` with a client for the node's daemon. */
export async function withNode<T>(
  lab: Lab,
  node: LabNode,
  body: (local: Client<typeof LocalService>, channel: RpcChannel) => Promise<T>,
): Promise<T> {
  const channel = unixChannel(labNodePaths(lab.name, node.name).socket);
  try {
    return await body(createClient(LocalService, channel), channel);
  } finally {
    channel.close();
  }
}

/** Waits until the daemon responds. Throws DeadlineExceeded with the last line of its log. */
export async function untilUp(lab: Lab, node: LabNode, signal: AbortSignal): Promise<void> {
  const deadline = systemClock.monotonicMs() + UP_WITHIN_MS;
  for (;;) {
    try {
      await withNode(lab, node, (local) => local.version({}, { signal, timeoutMs: 1_000 }));
      return;
    } catch (error) {
      if (!isSwarmError(error, "Unavailable", "DeadlineExceeded")) throw error;
      if (systemClock.monotonicMs() > deadline) {
        throw new SwarmError(
          "DeadlineExceeded",
          `timed out waiting for the daemon on ${node.name} to start: ${errorText(error)}; last log line: ${lastLine(labNodePaths(lab.name, node.name).log)}`,
          { cause: error },
        );
      }
    }
    await systemClock.sleep(POLL_MS, signal);
  }
}

function lastLine(path: string): string {
  return existsSync(path) ? (readFileSync(path, "utf8").trimEnd().split("\n").at(-1) ?? "") : "(no log)";
}

export async function loadImage(lab: Lab, node: LabNode, file: string, signal: AbortSignal): Promise<void> {
  await withNode(lab, node, async (local) => {
    for await (const _ of local.loadImage(upload(file), { signal }));
  });
}

/**
 * Initializes the cluster on the first manager and joins the others. Waits until every node is ready and every manager
 * is a voter.
 */
export async function formCluster(lab: Lab, signal: AbortSignal): Promise<void> {
  const [first, ...others] = lab.nodes;
  if (first === undefined) return;
  const { encryptDataPath, heartbeatPeriodMs } = lab;
  const spec = ClusterSpec.create({ name: "default", heartbeatPeriodMs, encryptDataPath });
  const { addr, joinTokenWorker } = await withNode(lab, first, (local) =>
    local.swarmInit(
      {
        listenAddr: "",
        advertiseAddr: layoutOf(lab).advertise(first, "init"),
        dataPathAddr: "",
        availability: NodeSpec_Availability.ACTIVE,
        spec,
        forceNewCluster: false,
      },
      { signal },
    ),
  );
  const managers = others.filter((node) => node.role === "manager");
  // Managers join one at a time, so that the quorum never depends on one that has not caught up.
  for (const [index, node] of managers.entries()) {
    await joinLab(lab, node, { addr, token: await managerToken(lab, first, signal), signal });
    await untilNodes(lab, first, { signal, what: "managers", wanted: index + 2, count: isReachableManager });
  }
  const workers = others.filter((node) => node.role === "worker");
  await Promise.all(workers.map((node) => joinLab(lab, node, { addr, token: joinTokenWorker, signal })));
  await untilNodes(lab, first, {
    signal,
    what: "ready nodes",
    wanted: lab.nodes.length,
    count: (node) => node.status?.state === NodeStatus_State.READY,
  });
}

async function joinLab(
  lab: Lab,
  node: LabNode,
  at: { readonly addr: string; readonly token: string; readonly signal: AbortSignal },
): Promise<void> {
  const { addr, signal, token } = at;
  const request = {
    remoteAddrs: [addr],
    token,
    listenAddr: "",
    advertiseAddr: layoutOf(lab).advertise(node, "join"),
    dataPathAddr: "",
    availability: NodeSpec_Availability.ACTIVE,
  };
  await withNode(lab, node, (local) => local.swarmJoin(request, { signal, timeoutMs: JOIN_WITHIN_MS }));
}

async function managerToken(lab: Lab, manager: LabNode, signal: AbortSignal): Promise<string> {
  return withNode(lab, manager, async (_, channel) => {
    const cluster = await createClient(ControlService, channel).getCluster({}, { signal });
    return cluster.rootCa?.joinTokenManager ?? "";
  });
}

/** True for a reachable voter. */
function isReachableManager({ managerStatus }: Node): boolean {
  return (
    managerStatus !== undefined &&
    (managerStatus.leader || managerStatus.reachability === ManagerStatus_Reachability.REACHABLE)
  );
}

/** Waits until exactly `wanted` nodes satisfy `count`. Throws DeadlineExceeded. */
async function untilNodes(
  lab: Lab,
  manager: LabNode,
  until: {
    readonly what: string;
    readonly wanted: number;
    readonly count: (node: Node) => boolean;
    readonly signal: AbortSignal;
  },
): Promise<void> {
  const { count, signal, wanted, what } = until;
  await withNode(lab, manager, async (_, channel) => {
    const control = createClient(ControlService, channel);
    const deadline = systemClock.monotonicMs() + UP_WITHIN_MS;
    for (;;) {
      const { nodes } = await collectPages(control.listNodes({ filters: [] }, { signal }));
      const reached = nodes.filter(count).length;
      if (reached === wanted) return;
      if (systemClock.monotonicMs() > deadline)
        throw new SwarmError(
          "DeadlineExceeded",
          `timed out waiting for ${wanted} ${what}, the lab has ${reached}; see 'tsswarm lab logs NODE'`,
        );
      await systemClock.sleep(POLL_MS, signal);
    }
  });
}

async function* upload(file: string): AsyncGenerator<ImageUpload> {
  yield { part: { $case: "header", value: { reference: "", changes: [], message: "" } } };
  for await (const chunk of createReadStream(file, { highWaterMark: CHUNK_BYTES }) as AsyncIterable<Buffer>) {
    yield { part: { $case: "chunk", value: chunk } };
  }
}
