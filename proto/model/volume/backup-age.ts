// Advice names a backup by its time, because an age in a stored message would go stale. The age is added for display.

import type { UnixMs } from "../../base/clock.ts";
import { printUtc } from "../../base/timestamp.ts";
import { humanDuration } from "../../base/units.ts";

const LABEL = "last backup";
const BACKUP_TIME = new RegExp(String.raw`\(${LABEL} (\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)\)`, "g");

export function backupTimeText(atMs: UnixMs): string {
  return `(${LABEL} ${printUtc(atMs)})`;
}

export function withBackupAges(message: string, now: UnixMs): string {
  return message.replace(BACKUP_TIME, (_text, time: string) => {
    const age = humanDuration(Math.max(0, now - Date.parse(time))).toLowerCase();
    return `(${LABEL} ${time}, ${age} ago)`;
  });
}
