// Predicts what happens to the routers, and to the relay for nodes behind NAT.

import { Impact, Impact_Outcome } from "../../../proto/gen/whatif.ts";
import { chooseRelay, isBehindNat } from "../../../proto/model/network/nat.ts";
import { usesTunnel } from "../../../proto/model/network/tunnel-use.ts";
import { isDown, nodeNameOf } from "../../../proto/model/node.ts";
import { remaining } from "../../lifecycle/nodes/quorum.ts";
import { type Outage, nodeNames } from "./outage.ts";

const { DEGRADED, LOST, RECOVERS } = Impact_Outcome;

export function routerImpact({ failedIds }: Outage, routerIds: readonly string[]): Impact | undefined {
  const left = routerIds.filter((id) => !failedIds.includes(id)).length;
  if (left === routerIds.length) return undefined;
  return Impact.create({
    kind: "routes",
    name: "routes",
    outcome: left === 0 ? LOST : DEGRADED,
    detail: `${remaining(left, routerIds.length, "router")}; DNS is not changed`,
    remedy:
      left === 0
        ? 'add a node that meets the router constraints, or remove one with "tsswarm swarm update --router-constraint-rm"'
        : "put a load balancer, or DNS with health checks, in front of the routers",
  });
}

export function relayImpact(
  { before, cut, failedIds, hasQuorum }: Outage,
  current: string | undefined,
): Impact | undefined {
  const relay = usesTunnel(before) ? chooseRelay(before.nodes.all(), { current }) : undefined;
  const clients = cut.nodes.all().flatMap((node) => (isBehindNat(node) && !isDown(node) ? node.id : []));
  if (relay === undefined || !failedIds.includes(relay) || clients.length === 0) return undefined;
  const subject = { kind: "relay", name: "relay", objectId: relay };
  // Only a leader chooses another relay.
  const next = hasQuorum ? chooseRelay(cut.nodes.all()) : undefined;
  if (next !== undefined)
    return Impact.create({ ...subject, outcome: RECOVERS, detail: `${nodeNameOf(cut.nodes, next)} takes over` });
  return Impact.create({
    ...subject,
    // Only nodes that are both behind NAT need the relay, so a single such node loses no connection.
    outcome: clients.length > 1 ? LOST : DEGRADED,
    detail: `no node relays for ${nodeNames(cut, clients)} behind NAT`,
    remedy: hasQuorum ? 'add a relay with "tsswarm node update --relay NODE"' : "keep the quorum",
  });
}
