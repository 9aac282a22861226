// The Redis flags of `swarm update`. The URL contains a password, so it is never passed on the command line.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { decodeLeniently, decodeWithFlaws, splitLines } from "../../../proto/base/text-file.ts";
import { parseDuration } from "../../../proto/base/units.ts";
import type { SetRedisRequest } from "../../../proto/gen/redis.ts";
import { DAY_MS } from "../../../proto/model/redis/sink.ts";
import { CA_BUNDLE, withinLimit } from "../../../proto/base/size-limits.ts";
import type { Context } from "../context.ts";
import { validatedBy } from "../options.ts";
import { promptLine } from "../registry/prompt.ts";
import { readBounded, readInput } from "../../client/small-files.ts";

export interface RedisOptions {
  readonly redisUrlStdin?: boolean;
  readonly redisWorkerUrlStdin?: boolean;
  readonly redisCa?: string;
  readonly redisRetention?: string;
  readonly redisRm?: boolean;
}

interface UrlInput {
  readonly flag: string;
  readonly prompt: string;
}

const MANAGERS: UrlInput = { flag: "--redis-url-stdin", prompt: "Redis URL: " };
const WORKERS: UrlInput = { flag: "--redis-worker-url-stdin", prompt: "Redis URL for workers: " };

export function addRedisFlags(command: Command): Command {
  return command
    .option("--redis-url-stdin", "Store events, stats, capsules and logs in Redis, reading its URL from STDIN")
    .option(
      "--redis-worker-url-stdin",
      "Read the URL of the workers' write-only Redis user from STDIN, after the managers' URL (required for a new server)",
    )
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
  const { redisWorkerUrlStdin = false } = options;
  if (!redisUrlStdin && !redisWorkerUrlStdin && (redisCa ?? redisRetention) === undefined)
    return remove ? { remove } : undefined;
  if (remove) throw invalid("--redis-rm cannot be combined with other --redis flags");
  const request = {
    remove,
    caPem: redisCa === undefined || redisCa === "" ? redisCa : certificatesIn(redisCa),
    retentionMs: redisRetention === undefined ? undefined : retention(redisRetention),
  };
  const inputs = [...(redisUrlStdin ? [MANAGERS] : []), ...(redisWorkerUrlStdin ? [WORKERS] : [])];
  const urls = await readUrls(context, inputs);
  return { ...request, url: urls[inputs.indexOf(MANAGERS)], workerUrl: urls[inputs.indexOf(WORKERS)] };
}

function retention(text: string): number {
  if (/^\d+$/.test(text)) throw invalid(`a unit is required, such as ${text}d`);
  return /^\d{1,6}d$/.test(text) ? Number(text.slice(0, -1)) * DAY_MS : parseDuration(text);
}

/** Reads one line for each input. Further lines go to the last, which makes it invalid. */
async function readUrls(context: Context, inputs: readonly UrlInput[]): Promise<readonly string[]> {
  if (inputs.length === 0) return [];
  const { flawOf, text } = decodeWithFlaws(await readAll(context, inputs));
  const given = splitLines(text.trim());
  return inputs.map(({ flag }, at) => {
    const url = given
      .slice(at, at === inputs.length - 1 ? undefined : at + 1)
      .join("\n")
      .trim();
    const empty = at === 0 ? "is empty" : "has no second line";
    const flaw = url === "" ? `${empty}: give a URL such as redis://:PASSWORD@HOST:6379` : flawOf(url);
    if (flaw !== undefined) throw invalid(`${flag}: the input ${flaw}`);
    return url;
  });
}

async function readAll(context: Context, inputs: readonly UrlInput[]): Promise<Buffer> {
  if (context.stdin.isTTY !== true) return readInput(context.stdin as AsyncIterable<Buffer>);
  const typed: string[] = [];
  for (const { prompt } of inputs) typed.push(await promptLine(context, prompt, { isHidden: true }));
  return Buffer.from(typed.join("\n"));
}

/** Extracts only the certificates, so that a private key in the same file is not sent. */
function certificatesIn(path: string): string {
  const text = splitLines(decodeLeniently(readBounded(path))).join("\n");
  const found = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g);
  if (found === null) throw invalid(`--redis-ca ${path} contains no certificate in PEM format`);
  return withinLimit(found.join("\n"), CA_BUNDLE, `--redis-ca ${path}`);
}
