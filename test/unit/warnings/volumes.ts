// The warnings about volumes and host paths.

import type { WarningTable } from "./table.ts";

export const VOLUMES: WarningTable = {
  harmless: {
    "data-in-volume": "It says where the data is kept.",
    "drain-keeps-task": "The task keeps running with its data, and the drain says that the node is not empty.",
    "one-off-mount": "A write fails instead of reaching a second copy or disturbing the only writer.",
    "start-first-overridden": "Stopping the old task first costs a short pause, and never data.",
    "volume-conversion": "The pause is short, and the old copy stays until the task is healthy.",
    "volume-keeps-size": "No data is cut off, and a full volume fails writes with an error.",
    "volume-stays": "Keeping the volume is the safe outcome.",
    "failover-state": "It reports a state that alerts and `doctor --cluster` report too.",
    "docker-path": "It says which directory a bind of Docker's own paths shows, and a label chooses the other.",
  },
  limit: {
    "home-lost": "The node with the data is gone, and tasks wait for it unless their policy is `empty`.",
    "copies-diverged": "Both copies are kept, because only the user can merge them.",
    "failover-lost-writes":
      "Writes that never left a lost node cannot be on its replica, and the node keeps them in a snapshot.",
    "too-few-replicas": "A replica needs a suitable node, and is made as soon as there is one.",
    "node-not-listed": "A node that does not respond cannot list its volumes.",
  },
  requested: {
    "starts-without-data": "Only the policy `empty`, or forgetting the home, lets a task start without its data.",
    "replicas-apart":
      "A service that is created with several replicas keeps Docker's meaning, in which each node has a copy.",
    "anonymous-volume-per-task":
      "A service that is created with several replicas keeps Docker's meaning, in which each task has a new volume.",
    "mount-changes": "The update names another mount for the path, and the earlier volume is kept.",
    "deploy-asks-first": "The deploy fails unless the user confirms exactly these changes.",
    "chosen-copy": "The user named the copy or backup to use.",
    "failover-risk":
      "The user asked for the failover, the old copy is kept, and one that is known to be unsafe needs `--force`.",
    "drain-forced": "`--force` stops tasks that cannot move, and their data stays.",
  },
  unsafe: {
    "replica-leaves-copy":
      "Under default settings, replicas can all start away from the copies with data: make one wait, unless the mount is `per-node`.",
    "services-apart":
      "Services that mount one name see different data: reject a new mount or constraint that separates them, unless it is `per-node`.",
    "second-writer": "Two services can corrupt one volume: reject a new writer unless the mounts are `multi-writer`.",
    "volume-options-not-applied":
      "Data that seems to have replicas has none: reject new options that this mount cannot get.",
    "read-only-host-path": "A moved task can read another or an empty directory: keep it on nodes that have the path.",
  },
};
