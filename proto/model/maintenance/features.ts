// The stored fields of upgrades and reboots that older managers do not know.

import type { Feature } from "../feature-finder.ts";

export const MAINTENANCE: Feature = {
  level: 4,
  what: "a managed upgrade or reboot",
  fields: ["Cluster.maintenance?", "Node.hostOrder?"],
  otherwise: "refuse",
};

/** An older manager may drop it, because nodes report it to each new leader. */
const HOST_REPORT: Feature = { level: 4, what: "a host's report", fields: ["Node.host?"], otherwise: "store" };

const REBOOT_WINDOW: Feature = {
  level: 4,
  what: "--reboot-window",
  fields: ["Cluster.spec.rebootWindow?", "Cluster.spec.rebootTimeZone?"],
  otherwise: "refuse",
};

export const MAINTENANCE_FEATURES: readonly Feature[] = [MAINTENANCE, HOST_REPORT, REBOOT_WINDOW];
