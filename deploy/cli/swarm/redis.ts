// The flags of `swarm update` for the cluster's Redis. Its URL holds a password, and so is never a word of the command line.

import type { Command } from "commander";
import { SwarmError } from "../../../proto/base/errors.ts";
import { savedText } from "../../../proto/base/saved-text.ts";
import { parseDuration } from "../../../proto/base/units.ts";
import type { SetRedisRequest } from "../../../proto/gen/redis.ts";
import { DAY_MS } from "../../../proto/model/archive.ts";
import type { Context } from "../context.ts";
import { readableBy } from "../options.ts";
import { typedLine } from "../registry/prompt.ts";
import { readBounded, readInput } from "../small-files.ts";

export interface RedisOptions {
  readonly redisUrlStdin?: boolean;
  readonly redisCa?: string;
  readonly redisRetention?: string;
  readonly redisRm?: boolean;
}

export function addRedisFlags(command: Command): Command {
  return command
    .option("--redis-url-stdin", "Keep events, figures, capsules and logs in the Redis whose URL is on stdin")
    .option("--redis-ca <pem-file>", 'Trust only this authority for TLS to Redis ("": the public ones)')
    .option("--redis-retention <duration>", "How long Redis keeps records (h|d) (default 30d)", readableBy(retention))
    .option("--redis-rm", "Stop using Redis; what it holds expires by itself");
}

/** Undefined: the flags say nothing of Redis. Throws InvalidArgument. */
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
  if (/^\d+$/.test(text)) throw new SwarmError("InvalidArgument", `write it with a unit, such as ${text}d`);
  return /^\d{1,6}d$/.test(text) ? Number(text.slice(0, -1)) * DAY_MS : parseDuration(text);
}

async function readUrl(context: Context): Promise<string> {
  const { flawOf, lines } = savedText(
    context.stdin.isTTY === true
      ? Buffer.from(await typedLine(context, "Redis URL: ", { isHidden: true }))
      : await readInput(context.stdin as AsyncIterable<Buffer>),
  );
  const url = lines.join("\n").trim();
  const flaw = url === "" ? "is empty: give a URL such as redis://:PASSWORD@HOST:6379" : flawOf(url);
  if (flaw !== undefined) throw new SwarmError("InvalidArgument", `--redis-url-stdin: the input ${flaw}`);
  return url;
}

/** A key in the same file stays here. */
function certificatesIn(path: string): string {
  const text = savedText(readBounded(path)).lines.join("\n");
  const found = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g);
  if (found === null) throw new SwarmError("InvalidArgument", `--redis-ca ${path} holds no certificate in PEM format`);
  return found.join("\n");
}
