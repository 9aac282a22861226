// Appends records to per-day Redis streams. Stream IDs reflect arrival time, not record time, so each stream has an
// index of its runs (consecutive entries from the same minute): "MINUTE POSITION FIRST-ID LAST-ID BYTES".

import type { RedisRecord } from "../../proto/model/redis/sink.ts";
import { isWriteOnly } from "../../proto/model/redis/worker-url.ts";
import type { RedisConnection } from "./connection.ts";
import { MINUTE_MS, clusterKey, dayOf, expiryOf, minuteOf, streamKey } from "./keys.ts";

export const RUN_BYTES = 262_144;
/** Memory overhead of a record, in addition to its fields. */
const RECORD_BYTES = 200;

/** A full Redis rejects a script at its first write or not at all, so the keys stay consistent. A write-only user cannot read the stream's last entry, and has a fourth key with the length and last ID that such a user left. */
const APPEND = `
local stream, index, writer, tail = unpack(KEYS)
local minute, expiry, number, bytes = ARGV[1], ARGV[2], tonumber(ARGV[3]), tonumber(ARGV[4])
local stored = tonumber(redis.call('GET', writer) or 0)
local length = redis.call('XLEN', stream)
local position = string.format('%010d', length)
local top
if tail then top = string.match(redis.call('GET', tail) or '', '^' .. length .. ' (%S+)$')
else top = (redis.call('XREVRANGE', stream, '+', '-', 'COUNT', 1)[1] or {})[1] end
local run = redis.call('ZREVRANGEBYLEX', index, '(' .. minute .. '~', '[' .. minute, 'LIMIT', 0, 1)[1]
local at, first, last = 5
while at <= #ARGV do
  local words = tonumber(ARGV[at])
  if number >= stored then
    last = redis.call('XADD', stream, '*', unpack(ARGV, at + 1, at + words))
    first = first or last
  end
  at, number = at + words + 1, number + 1
end
if not first then return end
redis.call('SET', writer, number, 'EX', 172800)
if run and top then
  local runPosition, runFirst, runLast, runBytes = string.match(run, ' (%S+) (%S+) (%S+) (%S+)')
  if runLast == top and runBytes + bytes <= ${RUN_BYTES} then
    redis.call('ZREM', index, run)
    position, first, bytes = runPosition, runFirst, runBytes + bytes
  end
end
redis.call('ZADD', index, 0, table.concat({minute, position, first, last, bytes}, ' '))
if tail then redis.call('SET', tail, redis.call('XLEN', stream) .. ' ' .. last, 'EX', 120) end
redis.call('PEXPIREAT', stream, expiry)
redis.call('PEXPIREAT', index, expiry)`;

export interface Writer {
  readonly id: string;
  /** The number of records that this writer has already stored. */
  readonly records: number;
}

export function recordBytes({ fields }: RedisRecord): number {
  return Object.values(fields).reduce((sum, value) => sum + Buffer.byteLength(value), RECORD_BYTES);
}

/** Redis skips records that it already has from this writer. */
export async function append(
  connection: RedisConnection,
  what: { readonly name: string; readonly records: readonly RedisRecord[]; readonly writer: Writer },
  signal: AbortSignal,
): Promise<void> {
  const { setting } = connection;
  let number = what.writer.records;
  for (const { atMs, bytes, records } of runsOf(what.records)) {
    const stream = streamKey(setting, what.name, dayOf(atMs));
    const keys = [stream, `${stream}:index`, clusterKey(setting, `writer:${what.writer.id}`)];
    if (isWriteOnly(setting)) keys.push(`${stream}:tail`);
    const words = [minuteOf(atMs), expiryOf(setting, dayOf(atMs)), number, bytes, ...records.flatMap(recordArgs)];
    await connection.call((client) => client.call("EVAL", [APPEND, keys.length, ...keys, ...words]), signal);
    number += records.length;
  }
}

interface Run {
  readonly atMs: number;
  readonly records: RedisRecord[];
  bytes: number;
}

export function* runsOf(records: readonly RedisRecord[]): Generator<Run, void> {
  let run: Run | undefined;
  for (const record of records) {
    const atMs = record.atMs - (record.atMs % MINUTE_MS);
    const bytes = recordBytes(record);
    if (run?.atMs !== atMs || run.bytes + bytes > RUN_BYTES) {
      if (run !== undefined) yield run;
      run = { atMs, records: [], bytes: 0 };
    }
    run.records.push(record);
    run.bytes += bytes;
  }
  if (run !== undefined) yield run;
}

/** Encodes a record as script arguments: a count, then field names and values. */
export function recordArgs({ atMs, fields }: RedisRecord): readonly (string | Buffer)[] {
  const words = Object.entries({ at: String(atMs), ...fields }).flat();
  return [String(words.length), ...words.map((word) => (typeof word === "string" ? word : Buffer.from(word)))];
}
