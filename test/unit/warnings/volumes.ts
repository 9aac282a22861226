// The warnings about volumes and host paths.

import type { WarningTable } from "./table.ts";

export const VOLUMES: WarningTable = {
  harmless: {
    "data-in-volume": "It says where the data is kept.",
    "drain-keeps-task": "The task keeps running with its data, and the drain says that the node is not empty.",
    "one-off-mount": "A write fails instead of reaching a second copy or disturbing the only writer.",
    "scratch-mount": "It names what a throwaway copy lacks. A volume that holds data is never replaced unasked.",
    "start-first-overridden": "Stopping the old task first costs a short pause, and never data.",
    "volume-conversion": "The pause is short, and the old copy stays until the task is healthy.",
    "volume-keeps-size": "No data is cut off, and a full volume fails writes with an error.",
    "volume-stays": "Keeping the volume is the safe outcome.",
    "volumes-gathered": "A move loses nothing, and its pause is short.",
    "shared-node": "It says where tasks run, which `whatif` predicts too.",
    "not-failing-over":
      "The data is on shared storage or declared per node, so its tasks run elsewhere without a failover.",
    "failover-state": "It reports a state that alerts and `doctor --cluster` report too.",
    "docker-path": "It says which directory a bind of Docker's own paths shows, and a label chooses the other.",
  },
  limit: {
    "failover-cost": "A replica needs disk space, and snapshots need a file system that syncs more slowly.",
    "home-lost": "The node with the data is gone, and tasks wait for it unless their policy is `empty`.",
    "copies-diverged": "Both copies are kept, because only the user can merge them.",
    "failover-lost-writes":
      "Writes that never left a lost node cannot be on its replica, and the node keeps them in a snapshot.",
    "too-few-replicas":
      "A request with too few nodes is rejected, but nodes can go later, and a replica is made as soon as there is one.",
    "volume-options-not-applied":
      "New options that a volume would not get are rejected, and a service that has them already must keep running.",
    "node-not-listed": "A node that does not respond cannot list its volumes.",
  },
  requested: {
    "stack-failover-off": "The user removed the setting, rolled back or deployed a preview, and no data is lost.",
    "starts-without-data": "Only the policy `empty`, or forgetting the home, lets a task start without its data.",
    "replicas-apart":
      "A service that is created with several replicas keeps Docker's meaning, in which each node has a copy.",
    "services-apart":
      "Constraints or `volume use` gave the services their own copies, which is rejected for new ones that run different programs.",
    "second-writer":
      "Both services name the data, as an app and its cron job do. A copy of a service, or a writer that no file declares, is rejected.",
    "anonymous-volume-per-task":
      "A service that is created with several replicas keeps Docker's meaning, in which each task has a new volume.",
    "mount-changes": "The user rolls back or has declared the data disposable, and the earlier volume is kept.",
    "deploy-asks-first": "The deploy fails unless the user confirms exactly these changes.",
    "chosen-copy": "The user named the copy or backup to use.",
    "failover-risk":
      "The user asked for the failover, the old copy is kept, and one that is known to be unsafe needs `--force`.",
    "drain-forced": "`--force` stops tasks that cannot move, and their data stays.",
  },
};
