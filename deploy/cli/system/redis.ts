// Formats this node's Redis status for `tsswarm info`.

import { NS_PER_MS, printDuration } from "../../../proto/base/units.ts";
import type { RedisStatus } from "../../../proto/gen/redis.ts";
import type { Section } from "../../client/describe/pretty.ts";

export function redisSection({
  address,
  error,
  hasWorkerUrl,
  retentionMs,
  state,
  topics,
}: RedisStatus): readonly Section[] {
  const count = (what: "written" | "waiting" | "lost"): string =>
    topics.flatMap((each) => (each[what] === 0 ? [] : [`${each.topic} ${each[what]}`])).join(", ") || "0";
  return [
    ["Address", address],
    ["Retention", retentionMs === 0 ? "" : printDuration(retentionMs)],
    ["State", state],
    ["Error", error],
    ["Workers", address === "" ? "" : hasWorkerUrl ? "write only" : "read and write"],
    ["Records Written", count("written")],
    ["Records Waiting", count("waiting")],
    ["Records Lost", count("lost")],
  ];
}

export function redisJson({
  address,
  error,
  hasWorkerUrl,
  retentionMs,
  state,
  topics,
}: RedisStatus): Record<string, unknown> {
  const count = (what: "written" | "waiting" | "lost"): number => topics.reduce((sum, each) => sum + each[what], 0);
  return {
    Address: address,
    Retention: retentionMs * NS_PER_MS,
    WorkersWriteOnly: hasWorkerUrl,
    State: state,
    Error: error,
    Written: count("written"),
    Waiting: count("waiting"),
    Lost: count("lost"),
  };
}
