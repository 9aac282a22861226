// Reads HAProxy's messages from the file in which the supervisor stores them.

import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { unlessMissing } from "../../../proto/base/disk.ts";

export const MESSAGES_FILE = "stderr.log";
const ALERTS_MAX = 3;
const ALERT_LENGTH_MAX = 400;
/** These alerts follow the one that gives the reason. */
const SUMMARY = /Error\(s\) found in|Fatal errors found|Some protocols failed to start/;

/** Returns a function that reads the messages written after this call. */
export async function followMessages(directory: string): Promise<() => Promise<string>> {
  const path = join(directory, MESSAGES_FILE);
  const before = await stat(path).catch(unlessMissing);
  const read = async (file: string, start: number): Promise<string> =>
    (await text(createReadStream(file, { start })).catch(unlessMissing)) ?? "";
  return async () => {
    const now = await stat(path).catch(unlessMissing);
    if (before === undefined || now?.ino === before.ino) return read(path, before?.size ?? 0);
    return (await read(`${path}.1`, before.size)) + (await read(path, 0));
  };
}

/** Returns the supervisor's description of the master's exit, if the messages have one. */
export function exitIn(messages: string): string | undefined {
  return /^\[SUPERVISOR\] ([^;\n]+);/m.exec(messages)?.[1];
}

/** Returns HAProxy's reason for a failure, if the messages have one. */
export function reasonIn(messages: string): string | undefined {
  const alerts = [...messages.matchAll(/^\[ALERT\] +(?:\(\d+\) : )?(?:config : )?(.+)\n/gm)]
    .map(([, alert = ""]) => alert.slice(0, ALERT_LENGTH_MAX).replace(/[.\s]+$/, ""))
    .filter((alert) => !SUMMARY.test(alert));
  return alerts.length === 0 ? undefined : [...new Set(alerts)].slice(0, ALERTS_MAX).join("; ");
}
