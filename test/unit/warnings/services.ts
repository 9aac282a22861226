// The warnings about services, their networks and routes.

import type { WarningTable } from "./table.ts";

export const SERVICES: WarningTable = {
  harmless: {
    "setting-has-no-meaning": "The setting cannot mean anything in its place, so there is no behavior to lose.",
    "network-setting-ignored":
      "The network carries the same traffic without it, and options that would block traffic are rejected.",
    "log-option-ignored": "The option tunes or labels the log, whose lines are still stored.",
    "logs-without-redis": "The lines stay on the nodes, where `service logs` reads them.",
    "script-not-rolled-back": "An old migration must not run against the new schema, and the script has done its work.",
    "data-not-rolled-back": "Rewinding data would lose later writes, so a rollback restores only the services.",
    "route-protection-kept": "Keeping a password or an allow-list through a rollback is the safe outcome.",
    "sidecar-follows": "A sidecar lives with the task whose network it shares, as its file says.",
    "rebalance-skips": "Leaving tasks with their data is the safe outcome.",
    "unchanged-but-failing": "The job is running or was rolled back, and one that has failed also fails the deploy.",
    "stack-files-not-stored": "The deploy itself is complete, and the user still has the files.",
    "stack-drift": "It describes the cluster to a command that only reads.",
    "deployer-confined": "The service runs with less access, under its own name.",
    "certificate-pair": "Routers keep serving the working certificate until both halves match.",
    "credentials-expire": "Running tasks keep their image, and a pull that fails later is reported as a task's error.",
  },
  limit: {
    "tasks-wait":
      "A task that has no suitable node stays pending instead of running wrongly, and `why` gives the reason.",
    "host-port-limit": "Two tasks cannot listen on one port of one host.",
    "network-full": "A subnet has a fixed number of addresses, and tasks wait when none is left.",
    "port-conflict":
      "Another program has the port on some nodes, and publishing it fails if that is so on all of them.",
    "route-not-served":
      "The route needs a router or a resource that is missing now, and `route ls` shows that until it exists.",
    "certificate-chain":
      "Only the user has the missing intermediate, and clients that trust the CA directly do not need it.",
  },
  requested: {
    "route-without-isolation":
      "The cluster has the setting that turns network isolation off, which `doctor --cluster` lists.",
    "unavailable-ignored": "`--ignore unavailable` deploys beside a service that was unavailable before.",
    "port-closed": "The node's firewall decides who reaches a published port, and a port may be meant to stay private.",
    "autoscale-limit": "The service scales exactly as its policy and replica count say.",
    "canary-ends": "A newer update supersedes the one on trial.",
    "internal-network": "The user put the service on internal networks, whose purpose is to have no external access.",
    "inert-setting-kept": "A new one is rejected, and a service that already has it keeps running as it did.",
    "log-driver-unusable": "It is an error unless `--ignore logging` is given or the service already had the driver.",
  },
  leak: {
    "route-plain-http": "Requests travel unencrypted until the host has a certificate.",
  },
};
