// Counts what the checks of backups and restores depend on. A check proves nothing about what never happened.

const SITUATIONS = [
  "scheduled backups",
  "manual backups",
  "backups removed by retention",
  "backups restored from the trash",
  "backups purged from the trash",
  "removals that spared an older manual backup",
  "removals that spared an earlier series",
  "restores without --stop",
  "restores with --stop",
  "restores by a recovery",
  "restores that outlasted a leader",
  "restores that failed while downloading",
  "restores that failed while installing",
  "cancelled restores",
  "tasks started on restored data",
  "forgotten volumes",
] as const;

export type Situations = Record<(typeof SITUATIONS)[number], number>;

export function noSituations(): Situations {
  return Object.fromEntries(SITUATIONS.map((name) => [name, 0])) as Situations;
}
