// Advice names a backup by its time, because an age in a stored message would go stale. The age is added for display.

import type { UnixMs } from "../../base/clock.ts";
import { printUtc } from "../../base/timestamp.ts";
import { humanDuration } from "../../base/units.ts";

const BACKUP_TIME = /\(last backup (\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)\)/g;

export function backupTimeText(atMs: UnixMs): string {
  return `(last backup ${printUtc(atMs)})`;
}

export function withBackupAges(message: string, now: UnixMs): string {
  return message.replace(BACKUP_TIME, (_text, time: string) => {
    const age = humanDuration(Math.max(0, now - Date.parse(time))).toLowerCase();
    return `(last backup ${time}, ${age} ago)`;
  });
}
