// The write-only Redis user of workers: what they receive, and the rules for its URL.

import { invalid } from "../../base/errors.ts";
import type { RedisSetting } from "../../gen/redis.ts";
import { parseRedisUrl, redisAddress } from "./url.ts";

const WORKER_ACL = [
  ...["events:containers", "figures", "logs", "capsules", "probe", "writer"].map((keys) => `~tsswarm:*:${keys}:*`),
  "+ping +select +eval +get +set +pexpireat +xadd +xlen +zadd +zrem +zrevrangebylex +hset",
].join(" ");

/** The setting without the managers' URL, if workers have their own. */
export function workerSetting(setting: RedisSetting): RedisSetting {
  return setting.workerUrl === undefined ? setting : { ...setting, url: setting.workerUrl };
}

export function isWriteOnly({ url, workerUrl }: RedisSetting): boolean {
  return url === workerUrl;
}

/** Throws InvalidArgument. */
export function checkWorkerUrl({ address, url, workerUrl }: RedisSetting): void {
  if (workerUrl === undefined)
    throw invalid(
      `workers need a write-only Redis user, so that none can read the others' records: add "user tsswarm-worker on >PASSWORD ${WORKER_ACL}" to the server's configuration, and give both URLs on two lines with --redis-url-stdin --redis-worker-url-stdin`,
    );
  const [managers, workers] = [parseRedisUrl(url), parseRedisUrl(workerUrl)];
  if (redisAddress(workers) !== address)
    throw invalid(`the workers' Redis URL is for ${redisAddress(workers)}, not ${address}: give both URLs`);
  if (managers.password === "") throw invalid("the managers' Redis URL has no password, so workers could use it too");
  if ([workers.password, workers.sentinel?.password].includes(managers.password))
    throw invalid("the workers' Redis URL contains the managers' password: create a user with another one");
}
