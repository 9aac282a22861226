// Redis metrics for /metrics. They are absent if the cluster has no Redis.

import type { RedisStatus, RedisTopicStatus } from "../../proto/gen/redis.ts";
import { type MetricFamily, counter, gauge } from "../../proto/model/monitoring/metrics.ts";

export function redisMetrics(status: RedisStatus | undefined): readonly MetricFamily[] {
  if (status === undefined) return [];
  const byTopic = (what: Exclude<keyof RedisTopicStatus, "topic">): Parameters<typeof gauge>[2] =>
    status.topics.map((each) => ({ labels: { topic: each.topic }, value: each[what] }));
  return [
    gauge("tsswarm_redis_up", "Whether Redis accepts this node's records.", Number(status.state === "ready")),
    gauge("tsswarm_redis_waiting_bytes", "Size of the records queued in memory for Redis.", byTopic("waitingBytes")),
    counter("tsswarm_redis_written_records_total", "Records written to Redis.", byTopic("written")),
    counter("tsswarm_redis_lost_records_total", "Records that never reached Redis.", byTopic("lost")),
  ];
}
