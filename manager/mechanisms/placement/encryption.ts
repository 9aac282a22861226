// Keeps the tasks of encrypted networks on nodes that can encrypt.

import { isEncrypted } from "../../../proto/model/network/encryption.ts";
import { cannotEncrypt, tunnelObstacle } from "../../../proto/model/network/tunnel-use.ts";
import type { NormalizedNode, NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { Rejection } from "./rejections.ts";

/** Returns the name of the task's first encrypted network, which can be ingress. */
export function encryptedNetworkOf(
  view: ReadTx,
  { networks }: { readonly networks: readonly { readonly networkId: string }[] },
): string | undefined {
  if (networks.length === 0) return undefined;
  const cluster = view.clusters.all()[0]?.spec;
  const specs = networks.map(({ networkId }) => view.networks.get(networkId)?.spec);
  return specs.find((spec) => isEncrypted(spec, cluster))?.name;
}

export function rejectedByEncryption(node: NormalizedNode, network: string): Rejection | undefined {
  const obstacle = tunnelObstacle(node);
  return obstacle && { ...obstacle, message: `network ${network} is encrypted: the node ${obstacle.message}` };
}

/** Whether a placed task must leave, because its node came back without WireGuard. */
export function hasLostEncryption(view: ReadTx, task: NormalizedTask, node: NormalizedNode): boolean {
  return task.status.state >= TaskState.ASSIGNED && cannotEncrypt(node) && encryptedNetworkOf(view, task) !== undefined;
}
