// Sets, changes and removes the cluster's Redis. The leader tests a new server before storing the setting.

import { assert } from "../../../proto/base/assert.ts";
import { SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { RedisSetting, type SetRedisRequest, type SetRedisResponse } from "../../../proto/gen/redis.ts";
import { type RecordSink, DAY_MS } from "../../../proto/model/redis/sink.ts";
import { newId } from "../../../proto/model/ids.ts";
import { normalizeRedisSetting } from "../../../proto/model/objects.ts";
import { parseRedisUrl, redisAddress } from "../../../proto/model/redis/url.ts";
import { checkWorkerUrl } from "../../../proto/model/redis/worker-url.ts";
import { CA_BUNDLE } from "../../../proto/base/size-limits.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { Store } from "../../persistence/store/store.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";

const RETENTION_DAYS = 30;
const RETENTION_DAYS_MAX = 730;

interface RedisDeps {
  readonly store: Store;
  readonly random: Random;
  readonly redis?: RecordSink | undefined;
}

export async function setRedis(
  { redis, random, store }: RedisDeps,
  request: SetRedisRequest,
  signal: AbortSignal,
): Promise<SetRedisResponse> {
  if (request.remove) {
    await store.update((tx) => {
      for (const { id } of tx.redisSettings.all()) tx.redisSettings.remove(id);
    });
    return { warnings: [] };
  }
  const [cluster] = store.view().clusters.all();
  assert(cluster !== undefined, "the cluster object exists on a leader");
  const [before] = store.view().redisSettings.all();
  const first = RedisSetting.create({ id: newId(random), clusterId: cluster.id, retentionMs: RETENTION_DAYS * DAY_MS });
  const setting = normalizeRedisSetting(changed(before ?? first, request));
  // A setting that an earlier release stored may lack the workers' user until one of its URLs changes.
  if ((request.url ?? request.workerUrl) !== undefined) checkWorkerUrl(setting);
  if ((request.url ?? request.workerUrl ?? request.caPem) !== undefined) await redis?.check(setting, signal);
  await store.update((tx) => {
    if (tx.redisSettings.all()[0]?.meta.version !== before?.meta.version)
      throw new SwarmError("OutOfSequence", "the Redis setting was changed concurrently; try again");
    if (before === undefined) tx.redisSettings.create(setting);
    else tx.redisSettings.update(setting);
  });
  const wasShared = before !== undefined && before.workerUrl === undefined && before.url === setting.url;
  const advice = "workers have had the managers' Redis password: change it, and set it with --redis-url-stdin";
  return { warnings: wasShared && setting.workerUrl !== undefined ? [asWarning("redis-exposure", advice)] : [] };
}

function changed(before: RedisSetting, request: SetRedisRequest): RedisSetting {
  const { url = before.url, retentionMs = before.retentionMs } = request;
  if (url === "")
    throw preconditionError("this swarm has no Redis: set one with --redis-url-stdin --redis-worker-url-stdin");
  const parsed = parseRedisUrl(url);
  const { caPem = parsed.isTls ? before.caPem : "" } = request;
  if (caPem !== "" && !parsed.isTls)
    throw fieldError("caPem", "--redis-ca is for TLS: use a URL that begins with rediss");
  if (caPem.length > CA_BUNDLE.max)
    throw fieldError(
      "caPem",
      "--redis-ca is larger than 64KiB: include only the CA that signed the server's certificate",
    );
  if (retentionMs < DAY_MS || retentionMs > RETENTION_DAYS_MAX * DAY_MS)
    throw fieldError("retentionMs", `--redis-retention must be from 1d to ${RETENTION_DAYS_MAX}d`);
  const workerUrl = request.workerUrl === "" ? undefined : (request.workerUrl ?? before.workerUrl);
  return { ...before, url, workerUrl, address: redisAddress(parsed), caPem, retentionMs };
}
