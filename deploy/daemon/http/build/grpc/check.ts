// The result of `docker build --check`: the builder's warnings in the format that buildx prints.

import type { BuildEvent } from "../../../../../agent/index.ts";
import { Plan } from "../../../../../proto/gen/buildkit.ts";
import { sourceLocationOf } from "./status.ts";

export type Warning = Extract<BuildEvent, { kind: "warning" }>;

export function checkResult(found: readonly Warning[]): Plan {
  const locations = found.map(({ text, source }) => ({ text, ...sourceLocationOf(source) }));
  const warnings = locations.map(({ text, ranges }, sourceIndex) => ({
    ruleName: text,
    location: { sourceIndex, ranges },
  }));
  const sources = locations.map(({ info }) => ({ ...info, data: Buffer.from(info?.data ?? []).toString("base64") }));
  const metadata = {
    "result.json": Buffer.from(JSON.stringify({ warnings, sources })),
    "result.txt": Buffer.from(found.map(({ text }) => `WARNING: ${text}\n`).join("")),
    "result.statuscode": Buffer.from(found.length === 0 ? "0" : "1"),
    version: Buffer.from("1.0.0"),
  };
  return Plan.create({ ref: {}, metadata });
}
