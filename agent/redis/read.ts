// Reads the records in a time range. Each day's index (append.ts) locates the entries of each minute, so no others are
// fetched.

import type { UnixMs } from "../../proto/base/clock.ts";
import type { RedisRange, StoredRedisRecord } from "../../proto/model/redis/sink.ts";
import { RUN_BYTES } from "./append.ts";
import type { RedisConnection } from "./connection.ts";
import { dayOf, retainedDays, minuteOf, streamKey } from "./keys.ts";

const RUNS_AT_ONCE = 200;

export async function* readRecords(
  connection: RedisConnection,
  wanted: RedisRange & { readonly name: string; readonly nowMs: UnixMs },
  signal: AbortSignal,
): AsyncGenerator<readonly StoredRedisRecord[]> {
  const { name, newestFirst = false, nowMs, sinceMs, untilMs } = wanted;
  const requested = retainedDays(connection.setting, nowMs).filter(
    (day) => day >= dayOf(sinceMs) && day <= dayOf(untilMs),
  );
  const found = await connection.call(
    (client) => Promise.all(requested.map((day) => client.exists(streamKey(connection.setting, name, day)))),
    signal,
  );
  const days = requested.filter((_day, index) => found[index] === 1);
  for (const day of newestFirst ? days.reverse() : days) {
    const stream = streamKey(connection.setting, name, day);
    let low = day === dayOf(sinceMs) ? `[${minuteOf(sinceMs)}` : "-";
    let high = day === dayOf(untilMs) ? `(${minuteOf(untilMs)}~` : "+";
    for (;;) {
      const [from, to] = newestFirst ? [high, low] : [low, high];
      const members = await connection.call(
        (client) =>
          client[newestFirst ? "zrevrangebylex" : "zrangebylex"](`${stream}:index`, from, to, "LIMIT", 0, RUNS_AT_ONCE),
        signal,
      );
      const runs = pageOf(members);
      const end = runs.at(-1);
      if (end === undefined) break;
      const entries = await connection.call(
        (client) => Promise.all(runs.map(({ first, last }) => client.xrangeBuffer(stream, first, last))),
        signal,
      );
      const records = entries
        .flatMap((run) => (newestFirst ? run.reverse() : run))
        .map(([, words]) => recordOf(words))
        .filter(({ atMs }) => atMs >= sinceMs && atMs <= untilMs);
      if (records.length > 0) yield records;
      if (newestFirst) high = `(${end.place}`;
      else low = `(${end.place}~`;
    }
  }
}

interface Run {
  /** The sort key, which does not change when the run grows. */
  readonly place: string;
  readonly first: string;
  readonly last: string;
}

function pageOf(members: readonly string[]): readonly Run[] {
  const runs: Run[] = [];
  let pageBytes = 0;
  for (const member of members) {
    const [minute = "", position = "", first = "", last = "", bytes] = member.split(" ");
    runs.push({ place: `${minute} ${position}`, first, last });
    pageBytes += Number(bytes);
    if (pageBytes >= RUN_BYTES) break;
  }
  return runs;
}

function recordOf(words: readonly Buffer[]): StoredRedisRecord {
  const pairs = words.flatMap((word, index) => (index % 2 === 1 ? [[String(words[index - 1]), word] as const] : []));
  const { at, ...fields } = Object.fromEntries(pairs);
  return { atMs: Number(String(at)), fields };
}
