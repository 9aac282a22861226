// The order in which the passes run. Each pass sees what earlier ones wrote in the same transaction, so this order lets
// one commit turn a new service into scheduled tasks. A feature's passes keep their order within a stage, but nothing may
// depend on the order of two features there: add a stage instead.

import type { Pass } from "../passes/pass.ts";

export const STAGES = [
  // One step of a deploy may need an entire transaction, so nothing may have been written before it.
  "deploys",
  // Applying a restored backup decides which tasks still count, which every later stage relies on.
  "state restore",
  // Tasks are created from their service's mounts, secrets and count, so these must be final first.
  "service specs",
  // A changed spec becomes a release, whose snapshots must begin before any task of it is created.
  "releases",
  "new tasks",
  // A restore replaces a volume's home, so it comes before the passes that react to a new home.
  "volume restores",
  // A recovery releases a volume's tasks once its restore has ended, which the stage above records.
  "recovery",
  // Updates, restarts and the scheduler all place tasks by their volumes' homes, so those are settled first.
  "volumes",
  // A backup reads the current home, which the stage above may just have changed.
  "backups",
  "updates",
  // This advances a move's phase, and the next stage stops and replaces the move's tasks according to that phase.
  "volume moves",
  "replacements",
  // The scheduler takes only tasks that have addresses, and both stages need all of this run's new tasks.
  "addresses",
  "placement",
  // A volume's deletion is called off if a task uses it again, so this must see the placements of this run.
  "expiry",
  // No task waits for these two, so they get the room that is left in the transaction.
  "cleanup",
  "certificates",
  // The stages above delete what is marked here in the next run, so each purge has a commit of its own to be audited.
  "trash period",
  // Alerts see everything above, so a failure and its alert are committed together.
  "alerts",
] as const;

export type StagedPasses = Readonly<Partial<Record<(typeof STAGES)[number], readonly Pass[]>>>;
