// The warnings about nodes, users and the clients themselves.

import type { WarningTable } from "./table.ts";

export const CLUSTER: WarningTable = {
  harmless: {
    progress: "It reports a step or a failure of an operation whose exit status tells the result.",
    "list-truncated": "The output says that there is more, and nothing is changed.",
    "nothing-to-do": "What the user wanted to remove is already absent.",
    "manager-skipped": "Every manager gives the same answer.",
    "mixed-versions": "Features that a node lacks are rejected until it is upgraded.",
    "node-keeps-setup": "Adding a host that is already a member changes nothing on it.",
    "lab-address": "It names the command that reaches a lab's dashboard.",
    "sso-incomplete": "Sign-ins fail until the setup is complete.",
    "acme-terms": "Only the user can agree to the terms, and no certificate is ordered until then.",
  },
  limit: {
    "node-held-ca-key":
      "A node deletes the key, but a dead one cannot and disks keep deleted data, so `doctor --cluster` lists it until a rotation.",
    "records-missing": "Logs, events or stats that were never stored, or whose node is unreachable, cannot be shown.",
    "node-trouble": "It reports a host's condition, which the command did not cause and cannot repair.",
    "network-trouble": "It reports the network between the hosts, which the command cannot repair.",
    "userns-unsupported": "A node's kernel or file system cannot provide user namespaces.",
    quorum: "A majority of the managers must be reachable.",
    "outcome-unknown": "A request whose response was lost may or may not have been applied, and the command fails.",
    "connection-failed": "The connection broke, which its user sees too.",
    "leave-leftovers": "The kernel did not release something, and a reboot removes it.",
    "removal-leftovers": "Something else still uses the object, so it is kept.",
    "autolock-pending": "A manager that is down cannot take the new key until it returns.",
    "export-one-manager": "Docker's contexts hold one endpoint.",
  },
  requested: {
    "deletion-requested": "The user confirms it, or passed the flag that does.",
    "plan-effect": "The dashboard shows it in a plan that the user confirms.",
    "access-granted": "An admin grants exactly this access.",
    "access-lost": "The admin confirms it in a plan, and root on a manager can undo it.",
    "environment-overrides": "The user set the variable, which takes precedence as in Docker.",
  },
  leak: {
    "token-not-revoked": "The join token works until it expires.",
    "password-exposed": "Other users of the host may read the password.",
    "redis-exposure": "Workers, or whoever reads Redis, can see other tasks' records.",
  },
};
