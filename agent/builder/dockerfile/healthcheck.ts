// Converts HEALTHCHECK to the form stored in an image config.

import { NS_PER_MS, parseDuration } from "../../../proto/base/units.ts";
import type { ImageHealthcheck } from "../../image/image-config.ts";
import { readFlags } from "./flags.ts";
import { quoted, syntaxError } from "./errors.ts";
import type { Statement } from "./statement.ts";

const FIELDS = {
  interval: "Interval",
  timeout: "Timeout",
  "start-period": "StartPeriod",
  "start-interval": "StartInterval",
  retries: "Retries",
};

export function healthcheckOf({ args: [written = "", ...command], flags, isJson }: Statement): ImageHealthcheck {
  const type = written.toUpperCase();
  if (type === "") throw syntaxError("HEALTHCHECK requires at least one argument");
  if (type === "NONE") {
    if (command.length > 0) throw syntaxError("HEALTHCHECK NONE takes no arguments");
    return { Test: ["NONE"] };
  }
  const given = readFlags(flags, Object.keys(FIELDS));
  const options = Object.entries(FIELDS).flatMap(([flag, field]) => {
    const text = given.text(flag) || "0";
    const value = flag === "retries" ? retries(text) : parseDuration(text) * NS_PER_MS;
    return value === 0 ? [] : [[field, value] as const];
  });
  if (type !== "CMD") throw syntaxError(`Unknown type ${quoted(type)} in HEALTHCHECK (try CMD)`);
  if (command.length === 0) throw syntaxError("Missing command after HEALTHCHECK CMD");
  return { Test: [isJson ? "CMD" : "CMD-SHELL", ...command], ...Object.fromEntries(options) };
}

function retries(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw syntaxError(`--retries must be a non-negative integer, not ${quoted(text)}`);
  return Number(text);
}
