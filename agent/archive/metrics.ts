// How it goes with Redis, for /metrics. A cluster without one has none of these.

import type { RedisStatus, RedisTopicStatus } from "../../proto/gen/redis.ts";
import { type MetricFamily, counter, gauge } from "../../proto/model/metrics.ts";

export function redisMetrics(status: RedisStatus | undefined): readonly MetricFamily[] {
  if (status === undefined) return [];
  const byTopic = (what: Exclude<keyof RedisTopicStatus, "topic">): Parameters<typeof gauge>[2] =>
    status.topics.map((each) => ({ labels: { topic: each.topic }, value: each[what] }));
  return [
    gauge("tsswarm_redis_up", "Whether Redis takes this node's records.", Number(status.state === "ready")),
    gauge("tsswarm_redis_waiting_bytes", "Records that wait for Redis in memory.", byTopic("waitingBytes")),
    counter("tsswarm_redis_written_records_total", "Records that Redis has taken.", byTopic("written")),
    counter("tsswarm_redis_lost_records_total", "Records that never reached Redis.", byTopic("lost")),
  ];
}
