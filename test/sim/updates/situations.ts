// The situations that the `--updates` checks cover. They are counted, because a check proves nothing if its situation
// never occurs.

export const SITUATIONS = [
  "completed updates",
  "updates during another update",
  "elections during an update",
  "stack deploys",
  "automatic rollbacks",
  "automatic rollbacks past another broken release",
  "automatic rollbacks after scaling",
  "healthy tasks of the release that a rollback returned to",
  "attempts to remove what only the last working release needs",
  "healthy tasks stopped for a successor",
  "successors that could not be placed",
  "successors that were rejected",
  "global updates with a task on a paused node",
  "tasks placed while a disk was full",
  "tasks added behind a canary",
  "slots added behind a canary",
  "start-first successors blocked by their predecessor",
  "updates that waited for a new task to prove itself",
  "renames rejected without --prune",
  "renames with --prune",
  "volumes handed to another service",
] as const;

export type Situation = (typeof SITUATIONS)[number];
