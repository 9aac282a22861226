// Checks the hosts that a group of stacks needs.

import { asWarning } from "../../../proto/base/warning.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { isIngressPort, printPort } from "../../../proto/model/network/port.ts";
import type { OperationClient } from "../../client/operation.ts";
import { type DockerNode, isLive } from "../docker-types.ts";
import { type Host, all, onHost } from "../hosts.ts";
import type { MovedService } from "../record.ts";
import type { Cluster, Swarm } from "../survey.ts";
import type { Findings } from "./findings.ts";

export interface Clusters {
  readonly hosts: readonly Host[];
  readonly swarm: Swarm;
  readonly cluster: Cluster;
}

/** Why a node of Docker's cannot take part, or undefined. */
export function problemOf({ Description, ID }: DockerNode, { hosts, swarm }: Clusters): string | undefined {
  if (swarm.hosts.some(({ dockerNode }) => dockerNode.ID === ID)) return undefined;
  const namesake = hosts.find(({ node }) => node.description.hostname === Description.Hostname);
  return namesake === undefined ? "it lacks tsswarm" : namesake.problem || "its dockerd is in another swarm";
}

export async function checkHosts(
  client: OperationClient,
  { clusters, services }: { readonly clusters: Clusters; readonly services: readonly MovedService[] },
  findings: Findings,
): Promise<void> {
  const { differences, obstacles } = findings;
  const { cluster, swarm } = clusters;
  const ports = services.flatMap(({ spec }) => spec.endpoint.ports).filter(({ publishedPort }) => publishedPort !== 0);
  const tasks = swarm.tasks.filter(({ ServiceID }) => services.some(({ dockerId }) => dockerId === ServiceID));
  const hasVolumes = services.some(({ volumes }) => volumes.length > 0);
  for (const node of swarm.nodes) {
    const problem = problemOf(node, clusters);
    const hasTasks = tasks.some(
      (task) => task.NodeID === node.ID && (isLive(task) || hasVolumes || task.Status.State === "orphaned"),
    );
    if (problem !== undefined && (hasTasks || (node.Status.State === "ready" && ports.some(isIngressPort))))
      obstacles.add(`host ${node.Description.Hostname}: ${problem}: add it to tsswarm, or remove it from the swarm`);
  }
  for (const { spec } of cluster.services)
    for (const port of spec.endpoint.ports.map(printPort).filter((each) => ports.map(printPort).includes(each)))
      obstacles.add(`port ${port}: tsswarm's service ${spec.name} publishes it: change or remove that`);
  await all(swarm.hosts, async (host) => {
    const { docker, dockerNode, name, node } = host;
    if (hasVolumes && docker?.SecurityOptions?.some((option) => /^name=(userns|rootless)/.test(option)) === true)
      obstacles.add(`host ${name}: its dockerd shifts the owners of volumes' files: copy them by hand`);
    if (dockerNode.Spec.Availability !== "active" && node.spec.availability === NodeSpec_Availability.ACTIVE)
      differences.add(
        asWarning(
          "migrate-difference",
          `host ${name}: tsswarm places tasks on it, unless you set --availability ${dockerNode.Spec.Availability}`,
        ),
      );
    const firewall = await onHost(client, host, (local) => local.inspectDockerFirewall({}, { signal: client.signal }));
    if (firewall.dropsForwarded)
      obstacles.add(`host ${name}: iptables-legacy drops the traffic of tsswarm's containers: switch to iptables-nft`);
    if (ports.length > 0) checkRules({ host: name, rules: firewall.dockerOnlyRules }, findings);
  });
}

/** A rule that stops matching may open a port that it blocked, so the move needs the user's consent. */
export function checkRules(
  { host, rules }: { readonly host: string; readonly rules: readonly string[] },
  { differences, losses }: Findings,
): void {
  for (const rule of rules) {
    const mayBlock = !/ -j (?:ACCEPT|RETURN|LOG)(?: |$)/.test(rule);
    if (mayBlock) losses.add("firewall");
    const fix = mayBlock ? "; to move once you have checked it, add --ignore firewall" : "";
    differences.add(
      asWarning("migrate-firewall", `host ${host}: this rule may not match tsswarm's containers: ${rule}${fix}`),
    );
  }
}
