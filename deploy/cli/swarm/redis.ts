// The Redis flags of `swarm update`. The URL contains a password, so it is never passed on the command line.

import type { Command } from "commander";
import { SwarmError } from "../../../proto/base/errors.ts";
import { decodeTextFile } from "../../../proto/base/text-file.ts";
import { parseDuration } from "../../../proto/base/units.ts";
import type { SetRedisRequest } from "../../../proto/gen/redis.ts";
import { DAY_MS } from "../../../proto/model/redis/sink.ts";
import type { Context } from "../context.ts";
import { validatedBy } from "../options.ts";
import { promptLine } from "../registry/prompt.ts";
import { readBounded, readInput } from "../small-files.ts";

export interface RedisOptions {
  readonly redisUrlStdin?: boolean;
  readonly redisCa?: string;
  readonly redisRetention?: string;
  readonly redisRm?: boolean;
}

export function addRedisFlags(command: Command): Command {
  return command
    .option("--redis-url-stdin", "Store events, stats, capsules and logs in Redis, reading its URL from STDIN")
    .option("--redis-ca <pem-file>", 'Trust only this CA for TLS to Redis ("" restores the public CAs)')
    .option(
      "--redis-retention <duration>",
      "Retention period for records in Redis (h|d) (default 30d)",
      validatedBy(retention),
    )
    .option("--redis-rm", "Stop using Redis (existing records expire on their own)");
}

/** Returns undefined if no Redis flag is set. Throws InvalidArgument. */
export async function redisRequest(context: Context, options: RedisOptions): Promise<SetRedisRequest | undefined> {
  const { redisCa, redisRetention, redisRm: remove = false, redisUrlStdin = false } = options;
  if (!redisUrlStdin && redisCa === undefined && redisRetention === undefined) return remove ? { remove } : undefined;
  if (remove) throw new SwarmError("InvalidArgument", "--redis-rm cannot be combined with other --redis flags");
  return {
    remove,
    caPem: redisCa === undefined || redisCa === "" ? redisCa : certificatesIn(redisCa),
    retentionMs: redisRetention === undefined ? undefined : retention(redisRetention),
    url: redisUrlStdin ? await readUrl(context) : undefined,
  };
}

function retention(text: string): number {
  if (/^\d+$/.test(text)) throw new SwarmError("InvalidArgument", `a unit is required, such as ${text}d`);
  return /^\d{1,6}d$/.test(text) ? Number(text.slice(0, -1)) * DAY_MS : parseDuration(text);
}

async function readUrl(context: Context): Promise<string> {
  const { flawOf, lines } = decodeTextFile(
    context.stdin.isTTY === true
      ? Buffer.from(await promptLine(context, "Redis URL: ", { isHidden: true }))
      : await readInput(context.stdin as AsyncIterable<Buffer>),
  );
  const url = lines.join("\n").trim();
  const flaw = url === "" ? "is empty: give a URL such as redis://:PASSWORD@HOST:6379" : flawOf(url);
  if (flaw !== undefined) throw new SwarmError("InvalidArgument", `--redis-url-stdin: the input ${flaw}`);
  return url;
}

/** Extracts only the certificates, so that a private key in the same file is not sent. */
function certificatesIn(path: string): string {
  const text = decodeTextFile(readBounded(path)).lines.join("\n");
  const found = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g);
  if (found === null)
    throw new SwarmError("InvalidArgument", `--redis-ca ${path} contains no certificate in PEM format`);
  return found.join("\n");
}
