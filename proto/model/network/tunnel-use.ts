// Whether the cluster uses the tunnel between nodes, and why a node cannot.

import type { NodeDescription } from "../../gen/objects.ts";
import { TunnelSupport_Implementation } from "../../gen/tunnel.ts";
import { nodeName } from "../node.ts";
import type { NormalizedNetwork, NormalizedNode } from "../objects.ts";
import { keptTasks } from "../restore.ts";
import { hasWireGuard, isEncrypted } from "./encryption.ts";
import { isBehindNat } from "./nat.ts";

type View = Parameters<typeof keptTasks>[0] & { readonly networks: { all(): readonly NormalizedNetwork[] } };

/** Nodes open the tunnel, and its port, only while a network is encrypted. */
export function usesTunnel(view: View): boolean {
  const cluster = view.clusters.all()[0]?.spec;
  if (cluster?.encryptDataPath === true) return true;
  if (view.networks.all().some(({ spec }) => isEncrypted(spec, cluster))) return true;
  // During a restore hold, tasks still use networks that the backup lacks.
  return keptTasks(view).some(({ kept }) => kept?.networks.some(({ encrypted }) => encrypted) === true);
}

/** Returns why the node cannot use encrypted networks, or undefined if it can. The node is the message's subject. */
export function tunnelObstacle(
  node: NormalizedNode,
): { readonly message: string; readonly remedy: string } | undefined {
  const { description } = node;
  const name = nodeName(node);
  if (hasWireGuard(description)) return undefined;
  if (description.tunnel === undefined)
    return { message: "has not reported whether it has WireGuard", remedy: `bring node ${name} back, or remove it` };
  return lacksWireGuard(description)
    ? { message: "has no WireGuard", remedy: `install wireguard-go on ${name}` }
    : {
        message: "reported the WireGuard key of another node",
        remedy: `find that node in the leader's log, remove it, and restart the daemon on ${name}`,
      };
}

/** "node w1 has no WireGuard: install ..." */
export function tunnelProblem(node: NormalizedNode): string | undefined {
  const obstacle = tunnelObstacle(node);
  return obstacle && `node ${nodeName(node)} ${obstacle.message}: ${obstacle.remedy}`;
}

/** A report that is only missing does not count, because the node sends it when it next registers. */
export function cannotEncrypt({ description }: NormalizedNode): boolean {
  return lacksWireGuard(description);
}

/** Explains why a transfer may fail, with the fix. Undefined unless the source is behind NAT and they have no tunnel. */
export function natAdvice(
  view: View,
  { source, target }: { readonly source: NormalizedNode; readonly target: NormalizedNode | undefined },
): string | undefined {
  if (!isBehindNat(source)) return undefined;
  const problem = `${nodeName(source)} is behind NAT, so transfers from it need the tunnel`;
  if (!usesTunnel(view)) return `${problem}: run 'tsswarm swarm update --encrypt-data-path'`;
  const [obstacle] = [source, target].flatMap((node) => (node && tunnelProblem(node)) ?? []);
  return obstacle && `${problem}, but ${obstacle}`;
}

function lacksWireGuard({ tunnel }: NodeDescription): boolean {
  return tunnel?.implementation === TunnelSupport_Implementation.NONE;
}
