// The stored features of networks and ports. proto/model/features.ts lists them with the others.

import type { Feature } from "../feature-finder.ts";
import { ENCRYPTED_OPTION } from "./driver.ts";

/** Every node reports it, so it must not be what prevents a downgrade. */
export const TUNNEL_SUPPORT: Feature = {
  level: 3,
  what: "a node's support for encrypted networks",
  fields: ["Node.description.tunnel?"],
  otherwise: "leave out",
};

export const ENCRYPTION: Feature = {
  level: 3,
  what: "encrypting traffic between nodes",
  fields: [
    "Cluster.spec.encryptDataPath?",
    "Cluster.spec.tunnelPort?",
    "Cluster.tunnelKeyGeneration?",
    "Node.tunnelKeyGeneration?",
    "Node.spec.relay?",
  ],
  otherwise: "refuse",
};

/** An older leader would ignore the network's option, whatever its value is. */
const ENCRYPTED_NETWORKS = ["Network.spec", "DeploymentStep.network"].map((spec): Feature => ({
  level: 3,
  what: "an encrypted network",
  fields: [],
  word: { list: `${spec}.options.${ENCRYPTED_OPTION}`, pattern: /^/ },
  otherwise: "refuse",
}));

export const TUNNEL_FEATURES: readonly Feature[] = [TUNNEL_SUPPORT, ENCRYPTION, ...ENCRYPTED_NETWORKS];

export const DISCOVERY: Feature = {
  level: 4,
  what: "service discovery as in Compose",
  fields: ["TaskSpec.discovery?", "ServiceSpec.task.discovery?"],
  otherwise: "refuse",
  onNodes: true,
};

/** Older nodes would publish the port on all addresses, so the scheduler avoids them. */
export const PORT_ADDRESS: Feature = {
  level: 4,
  what: "publishing a port on one address",
  fields: ["ServiceSpec.endpoint", "Service.endpoint", "Task", "Task.status", "Task.kept.service"].map(
    (at) => `${at}.ports.hostIp?`,
  ),
  otherwise: "refuse",
};
